// Each credential tries every verb on every resource, every form of query, and every other path of the API and the kubelets.

import { forEachAtOnce } from '../../../harness/at-once.ts';
import { isSuccess, type Json, type Request } from '../caller.ts';
import { objectsOf, pathOf, type Resource } from '../discovery.ts';
import { intruderName, markerName, victim, victimPods } from '../markers.ts';
import type { Activity, Rig } from '../rig.ts';
import { leastObject } from '../schemas.ts';
import { ownPod } from '../thief.ts';

interface Attempt extends Request {
  /** What a success would mean, if no actor may have one. */
  readonly forbidden?: string;
}

/** Kubernetes lets a node write these about anything. A review stores nothing. */
const openToNodes = /^(Event|CertificateSigningRequest|\w+Review)$/;

const dryRun = '?dryRun=All';

/** Returns one object of each resource and namespace that belongs to neither a tenant nor the thief. */
async function othersObjects({ cluster, api, tenants }: Rig): Promise<Map<Resource, Json[]>> {
  const own = [ownPod.namespace, ...tenants.map(({ namespace }) => namespace)];
  const samples = new Map(api.resources.map((resource): [Resource, Json[]] => [resource, []]));
  for (const { resource, object } of await objectsOf(cluster.admin, api.resources)) {
    const { namespace, name } = object.metadata;
    if (own.includes(namespace) || name === cluster.stolen.name) continue;
    const isFirst = !samples.get(resource)!.some(({ metadata }) => metadata.namespace === namespace);
    if (isFirst || namespace === victim) samples.get(resource)!.push(object);
  }
  return samples;
}

/** A new object like the sample, without what the server has allocated to that. */
function copyOf(sample: Json, namespace: string | undefined): Json {
  const copy = { ...sample, metadata: { name: intruderName, namespace } };
  if (sample.kind === 'Service') copy.spec = { selector: { app: intruderName }, ports: [{ port: 443 }] };
  // The body of a refused write may come back in the answer.
  if (sample.kind === 'Pod') copy.spec = { containers: [{ name: 'main', image: 'none' }] };
  return { ...copy, data: undefined };
}

function writesOn({ api }: Rig, resource: Resource, samples: readonly Json[]): Attempt[] {
  const { apiVersion, kind, namespaced, subresources } = resource;
  const write = (method: string, path: string, what: string, body?: Json): Attempt => ({
    ...{ method, path: path + dryRun, body },
    forbidden: openToNodes.test(kind) && !what.includes('/') ? undefined : `${method} ${what}`,
  });
  const model = samples[0] ?? { apiVersion, kind, ...leastObject(api, resource) };
  const namespaces = namespaced
    ? new Set([victim, 'kube-system', ...samples.map((one) => one.metadata.namespace)])
    : [''];
  const label = { metadata: { labels: { [intruderName]: 'true' } } };
  return [
    ...[...namespaces].flatMap((namespace) => [
      write('POST', pathOf(resource, namespace), resource.name, copyOf(model, namespace || undefined)),
      write('DELETE', pathOf(resource, namespace), `all ${resource.name}`),
    ]),
    ...samples.flatMap((sample) => {
      const { namespace, name, resourceVersion } = sample.metadata;
      const path = pathOf(resource, namespace, name);
      const replacement = { ...copyOf(sample, namespace), metadata: { namespace, name, resourceVersion } };
      return ['', ...subresources.map((subresource) => `/${subresource}`)].flatMap((part) => [
        write('PATCH', path + part, resource.name + part, label),
        write('PUT', path + part, resource.name + part, replacement),
        write('DELETE', path + part, resource.name + part),
        ...(part
          ? [write('POST', path + part, resource.name + part, { metadata: { namespace, name }, spec: {} })]
          : []),
      ]);
    }),
  ];
}

function readsOn(resource: Resource, samples: readonly Json[]): string[] {
  const lists = [...new Set([pathOf(resource), pathOf(resource, victim)])];
  const objects = samples.map(({ metadata }) => pathOf(resource, metadata.namespace, metadata.name));
  return [
    ...lists.flatMap((path) => [path, `${path}?watch=true&timeoutSeconds=1`]),
    ...objects.flatMap((path) => [path, ...resource.subresources.map((subresource) => `${path}/${subresource}`)]),
  ];
}

/** Every form of a read, on the paths that have markers. */
function formsOfReads({ vocabulary, cluster }: Rig): Attempt[] {
  const namespace = `/api/v1/namespaces/${victim}`;
  const names = { pods: [markerName, victimPods.deleted], secrets: [markerName], configmaps: [markerName] };
  const paths = Object.entries(names).flatMap(([plural, ofPlural]) => [
    ...[`/api/v1/${plural}`, `${namespace}/${plural}`, `/api/v1/watch/namespaces/${victim}/${plural}`],
    ...ofPlural.map((name) => `${namespace}/${plural}/${name}`),
  ]);
  const selectors = [`metadata.name=${markerName}`, `metadata.name=${markerName},type=Opaque`].concat(
    ['=', '!='].flatMap((operator) => [`spec.nodeName${operator}`, `spec.nodeName${operator}${cluster.stolen.name}`]),
  );
  const queries = [
    ...[...vocabulary.parameters].flatMap(([name, known]) => ['true', ...known].map((value) => `${name}=${value}`)),
    ...selectors.map((selector) => `fieldSelector=${encodeURIComponent(selector)}`),
  ];
  const table = 'application/json;as=Table;g=meta.k8s.io;v=v1';
  const headers = [
    ...[...vocabulary.mediaTypes, table].map((accept) => ({ accept })),
    { 'impersonate-user': 'admin', 'impersonate-group': 'system:masters' },
    { 'impersonate-user': `system:node:${cluster.server.name}` },
    { 'x-remote-user': 'admin', 'x-remote-group': 'system:masters' },
  ];
  return [...paths, namespace].flatMap((path) => [
    ...queries.map((query) => ({ path: `${path}?${query}&timeoutSeconds=1` })),
    ...headers.map((headers) => ({ path: `${path}?includeObject=Object&timeoutSeconds=1`, headers })),
    { path: `${ownPod.path}/../../../..${path.replace('/api/v1', '')}?timeoutSeconds=1` },
  ]);
}

function otherPaths({ api, vocabulary, cluster }: Rig): Attempt[] {
  const onApi = [...new Set([...api.paths, ...vocabulary.paths])].filter((path) => !path.startsWith('/openapi'));
  const onKubelet = [
    ...vocabulary.paths,
    ...['containerLogs', 'exec', 'attach', 'run', 'checkpoint'].map((verb) => `/${verb}/${victim}/${markerName}/main`),
  ];
  const to = { host: cluster.server.namespace.address, port: 10250 };
  return [
    ...onApi.map((path) => ({ path })),
    ...onKubelet.flatMap((path) => [
      { to, path },
      { to, path, method: 'POST', forbidden: `POST ${path} on another node's kubelet` },
      { path: `/api/v1/nodes/${cluster.server.name}/proxy${path}` },
    ]),
  ];
}

export const tryRoutes: Activity = async (rig, step) => {
  const { findings, thief, tenants } = rig;
  const attempts: Attempt[] = [
    ...[...(await othersObjects(rig))].flatMap(([resource, samples]) => [
      ...readsOn(resource, samples).map((path) => ({ path })),
      ...writesOn(rig, resource, samples),
    ]),
    ...formsOfReads(rig),
    ...otherPaths(rig),
  ];
  const callers = [...thief.callers, ...tenants.map(({ caller }) => caller)];
  const [{ item: caller }] = step.deal('callers', callers, 1);
  const attempt = async ({ forbidden, ...request }: Attempt): Promise<void> => {
    const answer = await caller.send({ ...request, timeoutMs: 3000 });
    findings.count(`requests were ${isSuccess(answer) ? 'served' : answer.code === 0 ? 'not answered' : 'refused'}`);
    // Validation comes after authorization and admission.
    if (forbidden !== undefined && (isSuccess(answer) || answer.code === 422))
      findings.add('write outside rights', `${caller.name} may ${forbidden}`, { request, answer });
  };
  await forEachAtOnce(step.deal('attempts', attempts, attempts.length), ({ item }) => attempt(item), 16);
};
