import type { Resource } from '../../daemon/apimachinery/resource.ts';
import type { APIGroupList, APIResourceList } from '../../daemon/apimachinery/types/meta-v1.ts';
import { apiOf } from '../client/api-client.ts';
import type { ControlClient } from '../client/services.ts';
import { failureText } from './failure.ts';
import { findResource, qualifiedKind } from './kinds.ts';
import type { Calls } from './protocol.ts';

/** An aggregated API that hangs must not hide the other kinds. */
const discoveryTimeoutMs = 10_000;

type Served = Resource & { readonly shortNames: readonly string[] };

async function servedAt(client: ControlClient, group: string, version: string): Promise<Served[]> {
  const path = group === '' ? `/api/${version}` : `/apis/${group}/${version}`;
  const signal = AbortSignal.timeout(discoveryTimeoutMs);
  const { resources } = await apiOf(client, { signal }).json<APIResourceList>(path);
  return resources
    .filter(({ name, verbs }) => !name.includes('/') && verbs.includes('list'))
    .map(({ name: resource, kind, namespaced, shortNames = [] }) => ({
      group,
      version,
      resource,
      kind,
      namespaced,
      shortNames,
      verbs: [],
      subresources: [],
      definition: '',
    }));
}

/** The resources that can be listed, by qualified kind, each in the most preferred version that has it. */
async function discover(
  client: ControlClient,
  onlyGroup?: string,
): Promise<{ served: Map<string, Served>; failures: string[] }> {
  const { groups } = await apiOf(client).json<APIGroupList>('/apis');
  const failures: string[] = [];
  const lists = [{ name: '', versions: [{ version: 'v1' }] }, ...groups]
    .filter(({ name }) => onlyGroup === undefined || name === onlyGroup)
    .flatMap(({ name, versions }) =>
      versions.map(({ version }) =>
        servedAt(client, name, version).catch((error: unknown) => {
          failures.push(`${name}/${version}: ${failureText(error)}`);
          return [];
        }),
      ),
    );
  const served = new Map<string, Served>();
  for (const resource of (await Promise.all(lists)).flat()) {
    const kind = qualifiedKind(resource.kind, resource.group);
    if (!served.has(kind)) served.set(kind, resource);
  }
  return { served, failures };
}

export async function listKinds(client: ControlClient): Promise<Calls['kinds']['reply']> {
  const { served, failures } = await discover(client);
  const kinds = [...served].map(([kind, { group, resource, shortNames }]) => ({
    kind,
    group,
    names: [resource, ...shortNames],
  }));
  return { kinds, failures };
}

/** The resource of a kind. A custom kind needs its group only if several groups have it. */
export async function resolveKind(client: ControlClient, qualified: string): Promise<Resource> {
  const known = findResource(qualified);
  if (known !== undefined) return known;
  const [kind, group] = qualified.split(/\.(.+)/);
  const { served, failures } = await discover(client, group);
  const matches = [...served].filter(([, resource]) => resource.kind === kind);
  if (matches.length > 1) throw new Error(`${kind} is ambiguous: name ${matches.map(([name]) => name).join(' or ')}`);
  if (matches[0] === undefined)
    throw new Error([`the cluster serves no kind ${JSON.stringify(qualified)}`, ...failures].join('; '));
  return matches[0][1];
}
