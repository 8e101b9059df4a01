import { createHash } from 'node:crypto';
import { gzipSync } from 'node:zlib';
import { isApiError } from '../../../../daemon/apimachinery/api-error.ts';
import { apiVersionOf, type KubernetesObject, type Resource } from '../../../../daemon/apimachinery/resource.ts';
import * as kinds from '../../../../daemon/apimachinery/types/resources.ts';
import type { ApiClient } from '../../../../daemon/client/api-client.ts';

/** `apps/v1, Kind=Deployment`, or `/v1, Kind=Service`. */
export const gvkOf = ({ apiVersion = '', kind }: KubernetesObject): string =>
  `${apiVersion.includes('/') ? '' : '/'}${apiVersion}, Kind=${kind}`;

const maxAppliedLength = 64;
const mergeKeys = /^(apiVersion|devicePath|ip|kind|mountPath|name|port|topologyKey|type)$/;

/** wrangler records only the start of a string, unless that is an item of a list, or identifies one. */
function shortened(value: unknown, isItem = false): unknown {
  if (Array.isArray(value)) return value.map((item) => shortened(item, true));
  if (typeof value === 'string') return isItem ? value : value.slice(0, maxAppliedLength);
  if (typeof value !== 'object' || value === null) return value;
  return Object.fromEntries(
    Object.entries(value).map(([key, field]) => [key, shortened(field, isItem && mergeKeys.test(key))]),
  );
}

/** Returns the objects with the marks that wrangler, the library of k3s's controllers, gives to those of one owner. */
export function inObjectSet(owner: KubernetesObject, objects: readonly KubernetesObject[], id = ''): object[] {
  const marks = {
    'objectset.rio.cattle.io/id': id,
    'objectset.rio.cattle.io/owner-gvk': gvkOf(owner),
    'objectset.rio.cattle.io/owner-name': owner.metadata?.name,
    'objectset.rio.cattle.io/owner-namespace': owner.metadata?.namespace,
  };
  const hash = createHash('sha1').update(Object.values(marks).join('')).digest('hex');
  return objects.map((object) => {
    const labels = { ...object.metadata?.labels, 'objectset.rio.cattle.io/hash': hash };
    const annotations = { ...object.metadata?.annotations, ...marks };
    const marked = { ...object, metadata: { ...object.metadata, labels, annotations } };
    const applied = gzipSync(JSON.stringify(shortened(marked)));
    annotations['objectset.rio.cattle.io/applied'] = applied.toString('base64').replace(/=+$/, '');
    return marked;
  });
}

async function resourceOf(client: ApiClient, { apiVersion, kind }: KubernetesObject): Promise<Resource> {
  const builtIn = Object.values(kinds).find((each) => each.kind === kind && apiVersionOf(each) === apiVersion);
  if (builtIn) return builtIn;
  const [group, version] = apiVersion.split('/');
  for (const { spec } of (await client.list(kinds.customresourcedefinitions)).items)
    if (spec.group === group && spec.names.kind === kind)
      return { group, version, kind, resource: spec.names.plural, namespaced: spec.scope === 'Namespaced' };
  throw new Error(`the cluster has no ${kind} in ${apiVersion}`);
}

/** Creates or patches each object. Like wrangler, it does not use server-side apply. */
export async function applyObjects(
  client: ApiClient,
  fieldManager: string,
  objects: readonly KubernetesObject[],
): Promise<void> {
  for (const given of objects) {
    const resource = await resourceOf(client, given);
    const key = {
      name: given.metadata.name,
      namespace: resource.namespaced ? (given.metadata.namespace ?? 'default') : undefined,
    };
    const object = { ...given, metadata: { ...given.metadata, ...key } };
    await client.create(resource, object, { fieldManager }).catch(async (error) => {
      // A Service's address is refused before its name is.
      await client.patch(resource, key, object, { type: 'merge', fieldManager }).catch((second) => {
        throw isApiError(second, 'NotFound') ? error : second;
      });
    });
  }
}
