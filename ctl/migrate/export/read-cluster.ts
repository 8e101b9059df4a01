// Reads all that a running cluster holds.
import { helmcharts } from '../../../daemon/apimachinery/balsa/helm-chart.ts';
import { keyOf } from '../../../daemon/apimachinery/object-key.ts';
import { apiVersionOf, type KubernetesObject, type ObjectList } from '../../../daemon/apimachinery/resource.ts';
import type { APIGroupList, APIResourceList } from '../../../daemon/apimachinery/types/meta-v1.ts';
import { apiservices, customresourcedefinitions, namespaces } from '../../../daemon/apimachinery/types/resources.ts';
import { resourceName } from '../../../daemon/client/resource-path.ts';
import { type ClusterExport, type ExportedResource, objectsOf, type ResourceType } from '../export-file.ts';
import { distributionOf, settingsOf } from './settings.ts';
import { type SourceApi, SourceError } from './source-api.ts';

/** These resources are not exported, because they describe processes that end with the old cluster. */
const leftOut = new Set(['events', 'events.events.k8s.io', 'leases.coordination.k8s.io', 'componentstatuses']);
const pageSize = 250;

/** Something that the source has, and did not give. */
export interface Unread {
  /** A resource, an API version, or a chart. */
  readonly name: string;
  readonly cause: string;
}

export interface ReadCluster {
  readonly exported: ClusterExport;
  readonly unread: readonly Unread[];
}

const pathOf = (type: Pick<ResourceType, 'group' | 'version'>): string =>
  `/${type.group === '' ? 'api' : 'apis'}/${apiVersionOf(type)}`;

async function listPages(
  api: SourceApi,
  type: ResourceType,
  first: Record<string, string>,
): Promise<KubernetesObject[]> {
  const objects: KubernetesObject[] = [];
  for (let query = first; ;) {
    const search = new URLSearchParams({ limit: String(pageSize), ...query });
    const { items, metadata } = await api.json<ObjectList<KubernetesObject>>(
      `${pathOf(type)}/${type.resource}?${search}`,
    );
    for (const item of items ?? []) objects.push({ apiVersion: apiVersionOf(type), kind: type.kind, ...item });
    if (!metadata?.continue) return objects;
    query = { continue: metadata.continue };
  }
}

/** Lists at one revision, so that owners match what they own; at the latest, if the source no longer has that revision. */
async function list(api: SourceApi, type: ResourceType, resourceVersion: string): Promise<ExportedResource> {
  const { group, version, resource, kind, namespaced } = type;
  const objects = await listPages(api, type, { resourceVersion, resourceVersionMatch: 'Exact' }).catch((error) => {
    if (error instanceof SourceError) return listPages(api, type, {});
    throw error;
  });
  return { type: { group, version, resource, kind, namespaced }, objects };
}

/** Records the source's refusal. A source that does not answer ends the command. */
async function orUnread<T>(unread: Unread[], name: string, reading: Promise<T>): Promise<T | undefined> {
  try {
    return await reading;
  } catch (error) {
    if (!(error instanceof SourceError)) throw error;
    unread.push({ name, cause: error.message });
    return undefined;
  }
}

/** Lists each resource once. An aggregated API is skipped: it keeps its own data, or computes it from objects that are read here. */
async function discover(api: SourceApi, known: ExportedResource[], unread: Unread[]): Promise<ResourceType[]> {
  const aggregated = objectsOf({ resources: known }, apiservices).filter(({ spec }) => spec?.service !== undefined);
  const storageVersions = new Map(
    objectsOf({ resources: known }, customresourcedefinitions).map(({ metadata, spec }) => [
      metadata.name,
      spec.versions.find(({ storage }) => storage)?.name,
    ]),
  );
  const { groups } = await api.json<APIGroupList>('/apis');
  const types = new Map<string, ResourceType>();
  // A group lists its preferred version first.
  for (const { name: group, versions } of [{ name: '', versions: [{ version: 'v1' }] }, ...groups])
    for (const { version } of versions) {
      if (aggregated.some(({ spec }) => spec?.group === group && spec.version === version)) continue;
      const reading = api.json<APIResourceList>(pathOf({ group, version }));
      const served = await orUnread(unread, apiVersionOf({ group, version }), reading);
      for (const { name: resource, kind, namespaced, verbs } of served?.resources ?? []) {
        const name = resourceName({ group, resource });
        if (resource.includes('/') || !verbs.includes('list') || leftOut.has(name)) continue;
        if (!types.has(name) || storageVersions.get(name) === version)
          types.set(name, { group, version, resource, kind, namespaced });
      }
    }
  return [...types.values()];
}

async function readCharts(
  api: SourceApi,
  resources: readonly ExportedResource[],
  unread: Unread[],
): Promise<Record<string, string>> {
  const charts: Record<string, string> = {};
  for (const chart of objectsOf({ resources }, helmcharts)) {
    const path = /^https:\/\/%\{KUBERNETES_API\}%(\/static\/.+)$/.exec(chart.spec?.chart ?? '')?.[1];
    if (path === undefined || chart.spec?.chartContent) continue;
    const archive = await orUnread(unread, `the chart of HelmChart ${keyOf(chart)}`, api.bytes(path));
    if (archive !== undefined) charts[keyOf(chart)] = archive.toString('base64');
  }
  return charts;
}

async function currentRevision(api: SourceApi): Promise<string> {
  try {
    return (await api.json<ObjectList<unknown>>('/api/v1/secrets?limit=1')).metadata.resourceVersion ?? '';
  } catch (error) {
    if (!(error instanceof SourceError) || ![401, 403].includes(error.statusCode)) throw error;
    throw new Error(`${api.server}: ${error.message}. Name the old cluster's admin kubeconfig with --from <file>`);
  }
}

export async function readCluster(api: SourceApi): Promise<ReadCluster> {
  const exportedAt = new Date().toISOString();
  const revision = await currentRevision(api);
  const { gitVersion: version } = await api.json<{ gitVersion: string }>('/version');
  const unread: Unread[] = [];
  const all = [await list(api, customresourcedefinitions, revision), await list(api, apiservices, revision)];
  for (const type of await discover(api, all, unread)) {
    if (all.some((one) => resourceName(one.type) === resourceName(type))) continue;
    const listed = await orUnread(unread, resourceName(type), list(api, type, revision));
    if (listed !== undefined) all.push(listed);
  }
  const resources = all.filter(({ objects }) => objects.length > 0);
  const system = objectsOf({ resources }, namespaces).find(({ metadata }) => metadata.name === 'kube-system');
  const distribution = distributionOf({ resources }, version);
  const source = { distribution, version, server: api.server, clusterUid: system?.metadata.uid ?? '', exportedAt };
  const charts = await readCharts(api, resources, unread);
  return { exported: { source, settings: settingsOf({ resources }, distribution), charts, resources }, unread };
}
