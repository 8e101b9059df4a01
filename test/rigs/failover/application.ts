// Ordinary workloads, without tolerations, spread constraints or preStop hooks.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { findCondition } from '../../../daemon/apimachinery/conditions.ts';
import { workload } from '../../../daemon/apimachinery/testing/objects.ts';
import type { Pod } from '../../../daemon/apimachinery/types/core-v1.ts';
import {
  daemonsets,
  deployments,
  ingresses,
  nodes,
  pods,
  services,
  statefulsets,
} from '../../../daemon/apimachinery/types/resources.ts';
import type { ApiClient } from '../../../daemon/client/api-client.ts';
import { dockerArchive, tarOf } from '../../../daemon/kubelet/testing/image-archives.ts';
import { write } from '../../harness/files.ts';
import type { TestNode } from '../../harness/test-node.ts';
import { type Cluster, waitUntil } from './cluster.ts';
import { compile } from './compile.ts';

/** `web` has a replica for each node, and `single` has one. */
export const apps = {
  web: { nodePort: 30001, clusterIP: '10.96.0.101' },
  single: { nodePort: 30002, clusterIP: '10.96.0.102' },
};
export type App = keyof typeof apps;
export type Workload = App | 'client' | 'stateful';

const namespace = 'default';
const image = 'example.test/server:1';

/** Puts the image's archive where balsad imports it from, and returns its path. */
export async function writeImage({ dataDir }: TestNode): Promise<string> {
  const files = await dockerArchive({ name: image, files: { server: readFileSync(compile('server')) } });
  const archive = join(dataDir, 'images/server.tar');
  write(archive, await tarOf(files));
  return archive;
}

const container = {
  command: ['/server'],
  env: [{ name: 'NODE', valueFrom: { fieldRef: { fieldPath: 'spec.nodeName' } } }],
  // Five times as frequent as the default, so that a fault of a few seconds meets a probe.
  readinessProbe: { httpGet: { port: 8080 }, periodSeconds: 2 },
};
const port = { port: 80, targetPort: 8080 };

/** The host's name is that of the Service. */
function ruleFor(name: string) {
  const path = { path: '/', pathType: 'Prefix', backend: { service: { name, port: { number: 80 } } } } as const;
  return { host: name, http: { paths: [path] } };
}

export async function deploy(api: ApiClient, cluster: Cluster): Promise<void> {
  for (const [name, { nodePort, clusterIP }] of Object.entries(apps)) {
    const metadata = { name, namespace };
    const replicas = name === 'web' ? cluster.nodes.length : 1;
    await api.create(deployments, workload(name, { replicas }, { image, container }));
    const spec = { clusterIP, selector: { app: name }, ports: [{ ...port, nodePort }] };
    await api.create(services, { metadata, spec: { type: 'NodePort', ...spec } });
    await api.create(ingresses, { metadata, spec: { rules: [ruleFor(name)] } });
  }
  for (const [index, loadBalancerIP] of cluster.poolAddresses.entries())
    await api.create(services, {
      metadata: { name: `web-${index}`, namespace },
      spec: { type: 'LoadBalancer', loadBalancerIP, selector: { app: 'web' }, ports: [port] },
    });
  await api.create(daemonsets, workload('client', {}, { image, container: { command: ['/server', 'client'] } }));
}

/**
 * Adds the StatefulSet `stateful` with a replica on each node, and an Ingress of Traefik's class for it and `web`.
 * Returns the function that removes them.
 */
export async function deployBehindTraefik(api: ApiClient, cluster: Cluster): Promise<() => Promise<void>> {
  const name = 'stateful';
  const key = { name, namespace };
  const selector = { app: name };
  await api.create(statefulsets, workload(name, { serviceName: name, replicas: 0 }, { image, container }));
  for (const [index, node] of cluster.nodes.entries()) {
    await scheduleOnlyTo(api, cluster, node);
    await api.patch(statefulsets, key, { spec: { replicas: index + 1 } }, { type: 'merge' });
    await settledPods(api, name, index + 1);
  }
  await scheduleOnlyTo(api, cluster, undefined);

  await api.create(services, { metadata: key, spec: { selector, ports: [port] } });
  const annotations = { 'kubernetes.io/ingress.class': 'traefik' };
  await api.create(ingresses, { metadata: { ...key, annotations }, spec: { rules: ['web', name].map(ruleFor) } });
  return async () => {
    await api.delete(ingresses, key);
    await api.delete(services, key);
    await api.delete(statefulsets, key);
  };
}

export const patchDeployment = (api: ApiClient, name: App, spec: object): Promise<unknown> =>
  api.patch(deployments, { namespace, name }, { spec }, { type: 'merge' });

export const podsOf = async (api: ApiClient, app: Workload): Promise<readonly Pod[]> =>
  (await api.list(pods, { namespace, labelSelector: `app=${app}` })).items;

export const isServing = ({ metadata, status }: Pod): boolean =>
  !metadata.deletionTimestamp && findCondition(status?.conditions, 'Ready')?.status === 'True';

export const settledPods = (api: ApiClient, app: Workload, count: number): Promise<readonly Pod[]> =>
  waitUntil(`${app} has ${count} pods, all Ready`, async () => {
    const found = await podsOf(api, app);
    return found.length === count && found.every(isServing) && found;
  });

/** Taints all other nodes, or none. */
export async function scheduleOnlyTo(api: ApiClient, cluster: Cluster, wanted: TestNode | undefined): Promise<void> {
  const key = 'example.test/placing';
  for (const { name } of cluster.nodes)
    await waitUntil(`${name} has its taints`, async () => {
      const node = await api.get(nodes, { name });
      const taints = (node.spec?.taints ?? []).filter((taint) => taint.key !== key);
      if (wanted && wanted.name !== name) taints.push({ key, effect: 'NoSchedule' });
      return api.update(nodes, { ...node, spec: { ...node.spec, taints } });
    });
}

/** Deletes pods of the application until each of the `wanted` nodes has one. */
export async function place(api: ApiClient, cluster: Cluster, app: App, wanted: readonly TestNode[]): Promise<void> {
  for (;;) {
    const found = await settledPods(api, app, wanted.length);
    const placed = wanted.map(({ name }) => found.find((pod) => pod.spec?.nodeName === name));
    const misplaced = found.find((pod) => !placed.includes(pod));
    await scheduleOnlyTo(api, cluster, misplaced && wanted[placed.indexOf(undefined)]);
    if (misplaced === undefined) return;

    await api.delete(pods, { namespace, name: misplaced.metadata.name! });
  }
}
