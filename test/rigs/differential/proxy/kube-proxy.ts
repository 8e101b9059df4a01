import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { startTestingServer } from '../../../../daemon/api/testing/server.ts';
import type { KubernetesObject, Resource } from '../../../../daemon/apimachinery/resource.ts';
import { endpointslices, nodes, services } from '../../../../daemon/apimachinery/types/resources.ts';
import type { ApiClient } from '../../../../daemon/client/api-client.ts';
import { eventually } from '../../../../daemon/lib/testing/eventually.ts';
import { serviceOf, sliceOf } from '../../../integration/network/lab/fixtures.ts';
import { type Lab, nodeIp, podCidr, podCidr6 } from '../../../integration/network/lab/lab.ts';
import { programPath } from '../programs.ts';
import type { ProxyUnderTest } from './probes.ts';
import { topology } from './services.ts';

const configOf = (mode: string, kubeconfig: string): object => ({
  apiVersion: 'kubeproxy.config.k8s.io/v1alpha1',
  kind: 'KubeProxyConfiguration',
  mode,
  hostnameOverride: topology.nodeName,
  clusterCIDR: `${podCidr},${podCidr6}`,
  clientConnection: { kubeconfig },
  // The size of the conntrack table is the host's.
  conntrack: { maxPerCore: 0 },
  oomScoreAdj: 0,
});

/** Creates or replaces the object and its status. */
async function put<T extends KubernetesObject>(client: ApiClient, resource: Resource<T>, object: T): Promise<void> {
  const { items } = await client.list(resource);
  if (items.some(({ metadata }) => metadata?.name === object.metadata?.name)) await client.update(resource, object);
  else await client.create(resource, object);
  if ('status' in object) await client.update(resource, object, { subresource: 'status' });
}

/** kube-proxy gets changes in order: once one more Service answers in each family, it has programmed all before. */
async function awaitSync(lab: Lab, client: ApiClient, round: number): Promise<void> {
  for (const [name, clusterIP] of Object.entries({ marker4: '10.96.2.1', marker6: 'fd00:10:96::201' })) {
    const marker = { name, spec: { clusterIP, ports: [{ name: `p${round}`, port: round }] }, pods: [0] };
    await put(client, services, serviceOf(marker));
    await put(client, endpointslices, sliceOf(marker));
    await eventually('kube-proxy syncs', async () => (await lab.node.request(clusterIP, round, { timeout: 500 })).name);
  }
}

/** Runs kube-proxy on the lab's node, with an API server of its own. `stop` removes its rules. */
export async function startKubeProxy(lab: Lab, mode: string): Promise<ProxyUnderTest & { stop(): Promise<void> }> {
  const server = await startTestingServer({ settings: { serviceCidr: '10.96.0.0/12,fd00:10:96::/112' } });
  const client = server.api.clientFor({ name: 'admin', groups: ['system:masters'] });
  await put(client, nodes, {
    metadata: { name: topology.nodeName, labels: { 'topology.kubernetes.io/zone': topology.zone } },
    spec: {},
    status: { addresses: topology.nodeIps.map((address) => ({ type: 'InternalIP', address })) },
  });
  const config = `${server.kubeconfig}.proxy`;
  writeFileSync(config, JSON.stringify(configOf(mode, server.kubeconfig)));
  const program = programPath('kube-proxy');
  const child = spawn(program, [`--config=${config}`], { stdio: ['ignore', 'ignore', 'inherit'] });
  const ended = once(child, 'exit');
  let round = 0;
  return {
    async apply(generated) {
      for (const { service, slices } of generated) {
        await put(client, services, service);
        for (const slice of slices) await put(client, endpointslices, slice);
      }
      await awaitSync(lab, client, ++round);
    },
    async localEndpoints(port) {
      // It listens in the Service's families only.
      const response = await fetch(`http://${nodeIp}:${port}`).catch(() =>
        fetch(`http://[${topology.nodeIps[1]}]:${port}`),
      );
      return ((await response.json()) as { localEndpoints: number }).localEndpoints;
    },
    async stop() {
      child.kill('SIGKILL');
      await ended;
      spawnSync(program, ['--cleanup']);
      await server.stop();
    },
  };
}
