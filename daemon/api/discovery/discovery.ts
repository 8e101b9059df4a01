import { createHash } from 'node:crypto';
import { isCustomSchema } from '../../apimachinery/codec/custom-schemas.ts';
import { apiFacts, resourceFacts, type SubresourceFacts } from '../../apimachinery/codec/schema.ts';
import { compareVersions } from '../../apimachinery/version-order.ts';
import type { VirtualResource } from '../resource-api.ts';
import type { ResourceDescriptor } from '../resources/resource-descriptor.ts';
import { customPriorities, ownPriorities, type Priorities } from './priorities.ts';

interface ApiResource {
  readonly name: string;
  readonly singularName: string;
  readonly namespaced: boolean;
  readonly group?: string;
  readonly version?: string;
  readonly kind: string;
  readonly verbs: readonly string[];
  readonly shortNames?: readonly string[];
  readonly categories?: readonly string[];
  readonly storageVersionHash?: string;
}

export interface GroupVersion {
  readonly group: string;
  readonly version: string;
  readonly resources: ApiResource[];
  readonly priorities: Priorities;
}

/** A document as it is sent, and what names this state of it. */
export interface TaggedDocument {
  readonly text: string;
  /** The ETag, in its quotes (RFC 9110). */
  readonly tag: string;
}

/** A group version that another server answers. */
export interface ForeignVersion extends GroupVersion {
  /** True if the extension server is unreachable, so that this is its last known answer. */
  readonly isStale: boolean;
}

/** In the order in which upstream names them. */
const customVerbs = ['delete', 'deletecollection', 'get', 'list', 'patch', 'create', 'update', 'watch'];

/** Kubernetes lists `watch` between `update` and nothing: verbs are sorted, and watch is one where list is. */
function servedVerbs(verbs: readonly string[]): string[] {
  return [
    ...new Set(
      verbs.includes('list') && verbs.includes('get') && verbs.includes('create') ? [...verbs, 'watch'] : verbs,
    ),
  ].sort();
}

/** Builds API discovery: the legacy documents, one per group version, and the aggregated one. */
export class Discovery {
  readonly #virtual: readonly VirtualResource[];
  #versions: readonly GroupVersion[] = [];
  /** Groups in order, each with its versions, best first. */
  #groups: ReadonlyMap<string, readonly GroupVersion[]> = new Map();
  #rows: readonly ResourceDescriptor[] = [];
  #foreign: readonly ForeignVersion[] = [];
  /** Written when they are first asked for: they are large, and every client begins with them. */
  readonly #aggregated = new Map<string, TaggedDocument>();

  constructor(rows: readonly ResourceDescriptor[], virtual: Iterable<VirtualResource>) {
    this.#virtual = [...virtual];
    this.update(rows);
  }

  /** Replaces the list of served resources. */
  update(rows: readonly ResourceDescriptor[]): void {
    this.#rows = rows;
    this.#aggregated.clear();
    const virtual = this.#virtual;
    const versions = new Map<string, GroupVersion>();
    const add = (group: string, version: string, priorities: Priorities, ...resources: ApiResource[]): void => {
      const key = `${group}/${version}`;
      const found = versions.getOrInsertComputed(key, () => ({ group, version, priorities, resources: [] }));
      found.resources.push(...resources);
    };
    for (const { group, version, priorities, resources } of this.#foreign)
      add(group, version, priorities, ...resources);
    for (const row of rows) {
      const { group, version, definition } = row.handle;
      add(
        group,
        version,
        isCustomSchema(definition) ? customPriorities : ownPriorities(group, version),
        ...resourcesOf(row),
      );
    }
    for (const { kind, verbs } of virtual) {
      // An extension server may have taken this group version over.
      if (this.#foreignOf(kind.group, kind.version) !== undefined) continue;
      const facts = resourceFacts(kind.group, kind.version, kind.resource);
      add(kind.group, kind.version, ownPriorities(kind.group, kind.version), {
        name: kind.resource,
        singularName: kind.kind.toLowerCase(),
        namespaced: kind.namespaced,
        kind: kind.kind,
        verbs: [...(verbs ?? facts?.verbs ?? ['create'])].sort(),
        ...(kind.resource === 'componentstatuses' ? { shortNames: ['cs'] } : {}),
      });
    }
    for (const { group, version, resources } of versions.values()) {
      if (this.#foreignOf(group, version) !== undefined) continue;
      const placeOf = ({ name }: ApiResource): string => {
        const [resource = ''] = name.split('/');
        // Subresources of custom resources stand in an order of their own.
        return resourceFacts(group, version, resource) === undefined ? resource : name;
      };
      resources.sort((a, b) => (placeOf(a) < placeOf(b) ? -1 : placeOf(a) > placeOf(b) ? 1 : 0));
    }
    this.#versions = byPriority([...versions.values()]);
    const groups = new Map<string, GroupVersion[]>();
    for (const version of this.#versions) {
      groups.getOrInsert(version.group, []).push(version);
    }
    this.#groups = groups;
  }

  /** Replaces the list of group versions that extension servers serve. */
  setForeign(versions: readonly ForeignVersion[]): void {
    this.#foreign = versions;
    this.update(this.#rows);
  }

  #foreignOf(group: string, version: string): ForeignVersion | undefined {
    return this.#foreign.find((one) => one.group === group && one.version === version);
  }

  /** Every group and version, in order. */
  groupVersions(): (readonly [string, string])[] {
    return this.#versions.map(({ group, version }) => [group, version] as const);
  }

  /** `/api` */
  coreVersions(serverAddress: string): object {
    return {
      kind: 'APIVersions',
      versions: ['v1'],
      serverAddressByClientCIDRs: [{ clientCIDR: '0.0.0.0/0', serverAddress }],
    };
  }

  /** `/apis` */
  groupList(): object {
    const groups = [...this.#groups.keys()].filter((group) => group !== '').map((group) => this.#group(group));
    return { kind: 'APIGroupList', apiVersion: 'v1', groups };
  }

  /** `/apis/<group>`; undefined when there is none. */
  group(name: string): object | undefined {
    return this.#groups.has(name) && name !== ''
      ? { kind: 'APIGroup', apiVersion: 'v1', ...this.#group(name) }
      : undefined;
  }

  #group(name: string) {
    const versions = (this.#groups.get(name) ?? []).map(({ version }) => ({
      groupVersion: `${name}/${version}`,
      version,
    }));
    return { name, versions, preferredVersion: versions[0] };
  }

  /** `/api/v1` and `/apis/<group>/<version>`; undefined when there is none. */
  resources(group: string, version: string): object | undefined {
    const found = this.#versions.find((candidate) => candidate.group === group && candidate.version === version);
    if (found === undefined) return undefined;
    return {
      kind: 'APIResourceList',
      ...(group === '' ? {} : { apiVersion: 'v1' }),
      groupVersion: group === '' ? version : `${group}/${version}`,
      resources: found.resources,
    };
  }

  /** The aggregated document: of the core group for `/api`, of all others for `/apis`. */
  aggregated(core: boolean, version: 'v2' | 'v2beta1'): TaggedDocument {
    const key = `${core} ${version}`;
    return this.#aggregated.getOrInsertComputed(key, () => {
      const text = `${JSON.stringify(this.#aggregate(core, version))}\n`;
      return { text, tag: `"${createHash('sha512').update(text).digest('hex').toUpperCase()}"` };
    });
  }

  #aggregate(core: boolean, version: 'v2' | 'v2beta1'): object {
    const items = [...this.#groups]
      .filter(([group]) => (group === '') === core)
      .map(([group, versions]) => ({
        metadata: group === '' ? {} : { name: group },
        versions: versions.map((found) => ({
          version: found.version,
          resources: found.resources.length === 0 ? undefined : aggregatedResources(found),
          freshness: this.#foreignOf(found.group, found.version)?.isStale === true ? 'Stale' : 'Current',
        })),
      }));
    return { kind: 'APIGroupDiscoveryList', apiVersion: `apidiscovery.k8s.io/${version}`, metadata: {}, items };
  }

  /** All paths that a request for `/` lists. */
  paths(): string[] {
    const paths = ['/api', '/api/v1', '/apis', '/apis/'];
    for (const [group, versions] of this.#groups) {
      if (group === '') continue;
      paths.push(`/apis/${group}`);
      for (const { version } of versions) paths.push(`/apis/${group}/${version}`);
    }
    return paths;
  }
}

function byPriority(versions: GroupVersion[]): GroupVersion[] {
  const ranks = new Map<string, number>();
  for (const { group, priorities } of versions)
    ranks.set(group, Math.max(ranks.get(group) ?? 0, priorities.groupPriorityMinimum));
  return versions.sort(
    (a, b) =>
      ranks.get(b.group)! - ranks.get(a.group)! ||
      (a.group < b.group ? -1 : a.group > b.group ? 1 : 0) ||
      b.priorities.versionPriority - a.priorities.versionPriority ||
      compareVersions(a.version, b.version),
  );
}

/** Discovery is put together again with each new CRD. */
const described = new WeakMap<ResourceDescriptor, readonly ApiResource[]>();

function resourcesOf(row: ResourceDescriptor): readonly ApiResource[] {
  const resources = described.get(row) ?? describe(row);
  described.set(row, resources);
  return resources;
}

function describe(row: ResourceDescriptor): ApiResource[] {
  const { group, version, resource, kind, namespaced, verbs } = row.handle;
  const facts = resourceFacts(group, version, resource);
  const stored = row.stored?.handle ?? row.handle;
  const resources: ApiResource[] = [
    {
      name: resource,
      singularName: row.singular,
      namespaced,
      kind,
      verbs: isCustomSchema(row.handle.definition)
        ? customVerbs.filter((verb) => verb === 'watch' || verbs.includes(verb))
        : servedVerbs(verbs),
      ...(row.shortNames === undefined ? {} : { shortNames: row.shortNames }),
      ...(row.categories === undefined ? {} : { categories: row.categories }),
      storageVersionHash: createHash('sha256')
        .update(`${stored.group}/${stored.version}/${stored.kind}`)
        .digest()
        .subarray(0, 8)
        .toString('base64'),
    },
  ];
  for (const [name, subresource] of Object.entries(facts?.sub ?? customSubresources(row))) {
    const [subGroup, subVersion, subKind] = subresource.kind;
    const foreign = subGroup !== group || subVersion !== version;
    resources.push({
      name: `${resource}/${name}`,
      singularName: '',
      namespaced,
      ...(foreign ? { group: subGroup, version: subVersion } : {}),
      kind: subKind,
      verbs: subresource.verbs.includes('connect') ? connectVerbs(name) : [...subresource.verbs].sort(),
    });
  }
  return resources;
}

/** Returns a custom resource's subresources. `status` has the kind of the object itself. */
function customSubresources({ handle }: ResourceDescriptor): Record<string, SubresourceFacts> {
  const { group, version, kind, subresources } = handle;
  const verbs = ['get', 'patch', 'update'];
  return Object.fromEntries(
    subresources.map((name) => [
      name,
      { kind: name === 'scale' ? (['autoscaling', 'v1', 'Scale'] as const) : ([group, version, kind] as const), verbs },
    ]),
  );
}

/** Returns the verbs that discovery lists for a connecting subresource: one for each HTTP method that it accepts. */
function connectVerbs(name: string): string[] {
  return name === 'proxy' ? ['create', 'delete', 'get', 'patch', 'update'] : ['create', 'get'];
}

function aggregatedResources({ resources, priorities, ...own }: GroupVersion): object[] {
  // Only of custom resources does upstream repeat where they are.
  const { group, version } = priorities === customPriorities ? own : { group: '', version: '' };
  // An extension server may have subresources alone, as those for custom metrics do.
  const names = new Set(resources.map(({ name }) => name.split('/')[0]!));
  return [...names].map((name) => {
    const below = resources.filter((candidate) => candidate.name.startsWith(`${name}/`));
    const resource = resources.find((candidate) => candidate.name === name);
    return {
      resource: name,
      responseKind: { group, version, kind: resource?.kind ?? '' },
      scope: (resource ?? below[0]!).namespaced ? 'Namespaced' : 'Cluster',
      singularResource: resource?.singularName ?? '',
      verbs: resource?.verbs ?? null,
      shortNames: resource?.shortNames,
      categories: resource?.categories,
      ...(below.length === 0
        ? {}
        : {
            subresources: below.map((subresource) => ({
              subresource: subresource.name.slice(name.length + 1),
              responseKind: {
                group: subresource.group ?? group,
                version: subresource.version ?? version,
                kind: subresource.kind,
              },
              verbs: subresource.verbs,
            })),
          }),
    };
  });
}

/** Major and minor of the API that is served, such as 1 and 36. */
export function servedVersion(): { major: string; minor: string } {
  const match = /^v(\d+)\.(\d+)/.exec(apiFacts.version);
  if (match === null) throw new Error(`kubernetes-api.json: bad version ${apiFacts.version}`);
  return { major: match[1]!, minor: match[2]! };
}
