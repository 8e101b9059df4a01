import assert from 'node:assert/strict';
import { checks, expectText } from './checks.ts';
import type { Cluster } from './cluster.ts';
import type { Network } from './networks.ts';
import { sh } from './topology.ts';

const fallback = '192.0.0.8';

async function expectWorkingAt(cluster: Cluster, address: string): Promise<void> {
  const { server } = cluster;
  const only = RegExp(`^${address}$`);
  await expectText(
    () => server.kubectl(['get', 'node', server.name, '-ojsonpath={.status.addresses[0].address}']),
    only,
  );
  await expectText(() => server.kubectl(['get', 'endpoints', 'kubernetes', '-ojsonpath={..ip}']), only);
  for (const name of ['pod to API', 'Service', 'DNS', 'logs', 'exec']) await checks[name](cluster);
  assert.equal(sh(server.namespace, 'ip -4 address').includes(fallback), address === fallback);
}

/** One node that starts without any address, gets one, loses it, and gets it back. */
export const noAddress: Network = {
  name: 'no address',
  inCi: 'IPv4',
  build(topology) {
    const host = topology.host(topology.subnet('10.77.1'));
    sh(host, 'ip -6 route delete default; ip address flush dev eth0');
    return [{ host: { ...host, address: fallback }, detectsAddress: true }];
  },
  async afterwards(cluster) {
    const { server, pods } = cluster;
    const lease = 'ip address add 10.77.1.9/24 dev eth0; ip route add default via 10.77.1.1';
    for (const [change, address] of [
      [lease, '10.77.1.9'],
      ['ip address flush dev eth0', fallback],
      [lease, '10.77.1.9'],
    ]) {
      sh(server.namespace, change);
      await expectWorkingAt(cluster, address);
    }
    assert.equal(await server.kubectl(['get', 'pod', pods[0].name, '-ojsonpath={..restartCount}']), '0');
  },
};
