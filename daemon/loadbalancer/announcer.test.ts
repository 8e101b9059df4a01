import t from 'tap';
import { nodes, services } from '../apimachinery/types/resources.ts';
import { FakeClient } from '../client/testing/fake-client.ts';
import { createLogger } from '../lib/logger.ts';
import { until } from '../lib/testing/eventually.ts';
import { ReachabilityJudge } from '../node-loss/reachability/judge.ts';
import { startAnnouncer } from './announcer.ts';

const [own, other, free] = ['127.0.0.1', '127.0.0.2', '127.0.0.3'];
const node = (name: string, address: string, ready: string) => ({
  metadata: { name },
  spec: {},
  status: { addresses: [{ type: 'InternalIP', address }], conditions: [{ type: 'Ready', status: ready }] },
});
const service = (ip: string) => ({
  metadata: { namespace: 'x', name: `at-${ip.at(-1)}` },
  spec: { type: 'LoadBalancer' },
  status: { loadBalancer: { ingress: [{ ip }] } },
});

t.test("a node's address is never announced, and none before the node can forward", async (t) => {
  const client = new FakeClient();
  client.seed(nodes, node('own', own, 'True'), node('other', other, 'Unknown'));
  client.seed(services, ...[own, other, free].map(service));
  const logger = createLogger('test', 'silent');
  const held = new Set<string>();
  let startForwarding: () => void;
  let report: () => { firstFor: readonly string[] };
  const announcer = await startAnnouncer({
    client,
    nodeName: 'own',
    nodeIps: [own],
    pool: [`${own}-${free}`],
    healthPort: 1,
    forwarding: new Promise<void>((resolve) => (startForwarding = resolve)),
    serveReport: (current) => (report = current),
    reachability: new ReachabilityJudge({
      client,
      nodeName: 'own',
      daemonPorts: [],
      clusterPodCidrs: [],
      probeGateway: async () => true,
      logger,
    }),
    netlink: {
      links: async () => [{ index: 2, name: 'eth0', mtu: 1500 }],
      addresses: async () => [
        { index: 2, address: own, prefixLength: 24 },
        ...[...held].map((address) => ({ index: 2, address, prefixLength: 32 })),
      ],
      addressReplace: async ({ address }) => held.add(address),
      addressDelete: async ({ address }) => held.delete(address),
      nftablesCommit: async () => {},
      addressAnnounce: async () => {},
    },
    logger,
  });
  t.teardown(() => announcer.stop());
  await until(() => report().firstFor.includes(free));
  t.equal(held.size, 0);
  startForwarding();
  await until(() => held.has(free));
  t.same([...held], [free]);
  await client.create(nodes, node('late', free, 'False'));
  await t.resolves(
    until(() => held.size === 0),
    'and is withdrawn when a node comes with it',
  );
});
