import { unlessNotFound } from '../../apimachinery/api-error.ts';
import type { KubernetesObject, Resource } from '../../apimachinery/resource.ts';
import type { ApiClient, ObjectKey } from '../../client/api-client.ts';

/** Reads past the informer's cache, before a decision that cannot be undone. Returns undefined if there is no such object. */
export function readFresh<T extends KubernetesObject>(
  client: ApiClient,
  resource: Resource<T>,
  key: ObjectKey,
): Promise<T | undefined> {
  return unlessNotFound(client.get(resource, key));
}
