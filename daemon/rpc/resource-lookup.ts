import { apiError } from '../apimachinery/api-error.ts';
import { missingApiAdvice } from '../apimachinery/balsa/traefik.ts';
import type { APIResourceList } from '../apimachinery/types/meta-v1.ts';
import type { RestCaller } from './rest-caller.ts';

/** The only client method that discovery needs: a request for JSON. */
export type JsonReader = Pick<RestCaller, 'json'>;

export interface ServedResource {
  readonly group: string;
  readonly version: string;
  readonly resource: string;
  readonly kind: string;
  readonly namespaced: boolean;
}

interface DiscoveredGroups {
  readonly groups: readonly {
    readonly name: string;
    readonly versions: readonly { readonly groupVersion: string }[];
  }[];
}

async function served(
  caller: JsonReader,
  groupVersion: string,
): Promise<readonly (ServedResource & { readonly names: readonly string[] })[]> {
  const path = groupVersion.includes('/') ? `/apis/${groupVersion}` : `/api/${groupVersion}`;
  const { value } = await caller.json<APIResourceList>({ method: 'GET', path });
  const [group, version] = groupVersion.includes('/')
    ? (groupVersion.split('/') as [string, string])
    : ['', groupVersion];
  return value.resources
    .filter((resource) => !resource.name.includes('/'))
    .map((resource) => ({
      group,
      version,
      resource: resource.name,
      kind: resource.kind,
      namespaced: resource.namespaced,
      names: [resource.name, resource.singularName, resource.kind.toLowerCase(), ...(resource.shortNames ?? [])],
    }));
}

async function groupVersions(caller: JsonReader): Promise<readonly string[]> {
  const { value } = await caller.json<DiscoveredGroups>({ method: 'GET', path: '/apis', accept: 'application/json' });
  // The preferred version comes first, but need not have every resource of its group.
  return ['v1', ...value.groups.flatMap(({ versions }) => versions.map(({ groupVersion }) => groupVersion))];
}

/** Finds what a user means by `deploy`, `pods`, `Ingress`, `events.events.k8s.io` or `jobs.v1.batch`, in the order of discovery. */
export async function lookupResource(caller: JsonReader, wanted: string): Promise<ServedResource> {
  const [name = '', ...group] = wanted.toLowerCase().split('.');
  for (const groupVersion of await groupVersions(caller)) {
    const [version, groupName = ''] = groupVersion.split('/').reverse();
    if (group.length > 0 && ![groupName, `${version}.${groupName}`].includes(group.join('.'))) continue;
    const found = (await served(caller, groupVersion)).find((resource) => resource.names.includes(name));
    if (found !== undefined) return found;
  }
  throw apiError('NotFound', `the server doesn't have a resource type "${wanted}"`);
}

/** Finds the resource of a document's `apiVersion` and `kind`. */
export async function lookupKind(caller: JsonReader, apiVersion: string, kind: string): Promise<ServedResource> {
  try {
    const found = (await served(caller, apiVersion)).find((resource) => resource.kind === kind);
    if (found !== undefined) return found;
  } catch (error) {
    if (!(error instanceof Error) || !('code' in error) || error.code !== 404) throw error;
  }
  const advice = missingApiAdvice.get(apiVersion);
  throw apiError(
    'BadRequest',
    `no matches for kind "${kind}" in version "${apiVersion}"${advice ? `; ${advice}` : ''}`,
  );
}

export function collectionPath(resource: ServedResource, namespace: string | undefined): string {
  const root = resource.group === '' ? `/api/${resource.version}` : `/apis/${resource.group}/${resource.version}`;
  const scope = resource.namespaced && namespace !== undefined ? `/namespaces/${encodeURIComponent(namespace)}` : '';
  return `${root}${scope}/${resource.resource}`;
}
