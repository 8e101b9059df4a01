// compat(0.6.0): Finds the objects that stand in the way of going back to that release.
import { unlessNotFound } from '../../daemon/apimachinery/api-error.ts';
import { newerFieldsOf, resourcesWithNewerFields } from '../../daemon/apimachinery/balsa/newer-fields.ts';
import { keyOf } from '../../daemon/apimachinery/object-key.ts';
import type { KubernetesObject, Resource } from '../../daemon/apimachinery/resource.ts';
import * as resources from '../../daemon/apimachinery/types/resources.ts';
import type { ApiClient } from '../../daemon/client/api-client.ts';
import { resourceName } from '../../daemon/client/resource-path.ts';

export interface RollbackFinding {
  /** Such as `Deployment shop/web`. */
  readonly object: string;
  /** What 0.6.0 would drop or get wrong. Empty for an object that stays stored, but has no effect. */
  readonly fields: readonly string[];
}

const pageSize = 200;
const newKinds: readonly Resource[] = [resources.clustertrustbundles, resources.devicetaintrules];

async function* objectsOf(api: Pick<ApiClient, 'list'>, resource: Resource): AsyncGenerator<KubernetesObject> {
  let token: string | undefined;
  do {
    // The server that answers may have gone back already.
    const page = await unlessNotFound(api.list(resource, { limit: pageSize, continue: token }));
    yield* page?.items ?? [];
    token = page?.metadata.continue;
  } while (token);
}

export async function checkRollback(api: Pick<ApiClient, 'list'>): Promise<RollbackFinding[]> {
  const all: readonly Resource[] = Object.values(resources);
  // The generated table has a resource's preferred version first.
  const changed = resourcesWithNewerFields.map((name) => all.find((one) => resourceName(one) === name)!);
  const findings: RollbackFinding[] = [];
  for (const resource of [...changed, ...newKinds]) {
    const isNew = newKinds.includes(resource);
    for await (const object of objectsOf(api, resource)) {
      const fields = isNew ? [] : newerFieldsOf(resource, object);
      if (isNew || fields.length > 0) findings.push({ object: `${resource.kind} ${keyOf(object)}`, fields });
    }
  }
  return findings;
}
