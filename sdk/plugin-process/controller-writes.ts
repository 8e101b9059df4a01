// `apply` and `setStatus` of a plug-in's controller.

import { unlessNotFound } from '../../daemon/apimachinery/api-error.ts';
import { stringifyExact } from '../../daemon/apimachinery/exact-json.ts';
import { equalJson } from '../../daemon/apimachinery/json-value.ts';
import { keyOf } from '../../daemon/apimachinery/object-key.ts';
import { isControlledBy, makeControllerReference } from '../../daemon/apimachinery/owner-reference.ts';
import { apiVersionOf, type KubernetesObject, type Resource } from '../../daemon/apimachinery/resource.ts';
import type { ApiClient } from '../../daemon/client/api-client.ts';
import type { Lister } from '../../daemon/client/informer.ts';
import { pluginLabel } from '../../daemon/plugins/protocol.ts';

export type WithStatus = KubernetesObject & { status?: unknown };

/** The owned objects, by `<resource>.<group>`. */
export type OwnedCaches = ReadonlyMap<string, Lister<KubernetesObject>>;

export interface ControllerWrites {
  apply<O extends KubernetesObject>(owner: KubernetesObject, owned: Resource<O>, object: KubernetesObject): Promise<O>;
  setStatus(object: WithStatus, status: unknown): Promise<void>;
}

/** `name` is the plug-in's, and `resource` that of the owners. */
export function controllerWrites(
  name: string,
  resource: Resource,
  client: ApiClient,
  caches: OwnedCaches,
): ControllerWrites {
  const fieldManager = `plugin-${name}`;
  const isNamespace = resource.group === '' && resource.resource === 'namespaces';

  async function apply<O extends KubernetesObject>(
    owner: KubernetesObject,
    owned: Resource<O>,
    object: KubernetesObject,
  ): Promise<O> {
    const cache = caches.get(`${owned.resource}.${owned.group}`);
    if (cache === undefined) throw new Error(`add ${owned.resource} to the controller's owns to apply them`);
    const home = isNamespace ? owner.metadata!.name : owner.metadata!.namespace;
    const { name: objectName = owner.metadata!.name!, namespace = home } = object.metadata ?? {};
    if (resource.namespaced && (!owned.namespaced || namespace !== owner.metadata!.namespace))
      throw new Error(`a ${resource.kind} can own only objects of its own namespace`);
    if (owned.namespaced && namespace === undefined) throw new Error(`the ${owned.kind} needs a metadata.namespace`);
    const key = { name: objectName, ...(owned.namespaced ? { namespace } : {}) };
    const present = cache.get(keyOf({ metadata: key })) ?? (await unlessNotFound(client.get(owned, key)));
    if (present !== undefined && !isControlledBy(present, owner))
      throw new Error(`the ${owned.kind} ${objectName} exists and does not belong to this ${resource.kind}`);
    const metadata = {
      ...object.metadata,
      ...key,
      labels: { ...object.metadata?.labels, [pluginLabel]: name },
      ownerReferences: [makeControllerReference(resource, owner)],
    };
    const body = { ...object, apiVersion: apiVersionOf(owned), kind: owned.kind, metadata };
    return await client.patch(owned, key, body, { type: 'apply', force: true, fieldManager });
  }

  /** The status that was written last, with the cached object that was read before: the cache lags behind the write. */
  const written = new WeakMap<KubernetesObject, unknown>();

  async function setStatus(object: WithStatus, status: unknown): Promise<void> {
    const sent = JSON.parse(stringifyExact(status));
    if (equalJson(sent, object.status) && equalJson(sent, written.get(object) ?? sent)) return;
    const { name = '', namespace, uid } = object.metadata!;
    const patch = [
      { op: 'test', path: '/metadata/uid', value: uid },
      { op: 'add', path: '/status', value: status },
    ];
    await client.patch(resource, { name, namespace }, patch, { type: 'json', subresource: 'status', fieldManager });
    written.set(object, sent);
  }

  return { apply, setStatus };
}
