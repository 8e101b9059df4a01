import assert from 'node:assert/strict';
import { eventually } from '../../../harness/test-node.ts';
import { checks, expectText } from './checks.ts';
import type { Cluster } from './cluster.ts';
import { filterFrames, sh } from './topology.ts';
import { sourceFilter } from './underlays.ts';

/** Waits until the server and each other node route to one another over the given link, and have checked that path. */
export async function expectRoutes({ server, pods: [first, ...others] }: Cluster, ...routes: ('direct' | 'vxlan')[]) {
  for (const [index, route] of routes.entries()) {
    for (const from of [first, others[index]]) {
      const to = from === first ? others[index] : first;
      for (const ip of to.ips) {
        const link = route === 'direct' ? / dev eth0 / : / dev balsa-vxlan /;
        await expectText(async () => sh(from.node.namespace, `ip route get ${ip}`), link);
        const labels = `peer="${to.node.name}",ip_family="IPv${ip.includes(':') ? 6 : 4}",route="${route}"`;
        await expectText(() => metricsOf(server, from.node.name), RegExp(`path_up{${labels}} 1`));
      }
    }
  }
}

/** Right after a join, before a probe can have timed out. */
export async function expectNoDirectRoute({ nodes }: Cluster): Promise<void> {
  for (const { namespace } of nodes) assert.doesNotMatch(sh(namespace, 'ip route show proto 98'), /\/24 .* dev eth0/);
}

async function metricsOf(server: Cluster['server'], node: string): Promise<string> {
  const all = await server.kubectl(['get', '--raw', `/api/v1/nodes/${node}/proxy/metrics`]);
  return String(all.match(/^balsa_pod_network.*/gm));
}

async function expectReport({ server, pods: [, { node, name }] }: Cluster, message: string): Promise<void> {
  await expectText(async () => (await server.balsactl('status')).stdout, RegExp(`${node.name} +Ready .*${message}`));
  for (const command of [['status'], ['why', `node/${node.name}`], ['why', `service/${name}`]]) {
    const { code, stdout } = await server.balsactl(...command);
    assert.match(stdout, RegExp(message));
    assert.equal(code, 1);
  }
  assert.match(await metricsOf(server, node.name), /path_up{.*} 0/);
}

const expectHealthy = ({ server }: Cluster) =>
  eventually('status is healthy', async () => (await server.balsactl('status')).code === 0, 90_000, 1000);

/** On a subnet that filters sources: faults are reported with their remedy, and the routes follow the filter. */
export async function breakAndMendPaths(cluster: Cluster): Promise<void> {
  const [subnet] = cluster.topology.subnets;
  await expectRoutes(cluster, 'vxlan');
  filterFrames(subnet, ...sourceFilter, 'udp dport 8472 drop');
  await expectReport(cluster, `does not reach ${cluster.server.name} over VXLAN: open UDP port 8472`);
  filterFrames(subnet, ...sourceFilter, 'udp dport 8472 ip length > 1400 drop');
  await expectReport(cluster, 'packets of 1450 bytes .* are lost: lower the MTU');
  filterFrames(subnet);
  await expectRoutes(cluster, 'direct');
  await expectHealthy(cluster);
  await checks['pod to pod'](cluster);
  await checks['Ingress through each node'](cluster);
}

/** Between two subnets, behind a link that drops large packets without a word: the advice in the report works. */
export async function lowerMtuAsAdvised(cluster: Cluster): Promise<void> {
  // A veth pair passes TCP segments in batches, which the filter would take for large packets.
  for (const { namespace } of cluster.nodes) sh(namespace, 'ip link set eth0 gso_max_segs 1');
  filterFrames(cluster.topology.subnets[0], 'udp dport 8472 ip length > 1340 drop');
  // The path has carried a large packet before, so only the next recheck finds the fault.
  await expectText(async () => (await cluster.server.balsactl('status')).stdout, /are lost: lower the MTU/, 240_000);
  for (const { namespace } of cluster.nodes) sh(namespace, 'ip link set eth0 mtu 1340');
  await expectHealthy(cluster);
  await checks['pod to pod'](cluster);
}

/** A forced direct route stays when the network drops its packets, and is reported. */
export async function filterForcedRoute(cluster: Cluster): Promise<void> {
  await expectRoutes(cluster, 'direct', 'vxlan');
  filterFrames(cluster.topology.subnets[0], ...sourceFilter);
  await expectReport(cluster, 'over the direct route: .* --pod-routing vxlan');
}
