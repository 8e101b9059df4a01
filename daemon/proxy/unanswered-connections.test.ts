import t from 'tap';
import { createLogger } from '../lib/logger.ts';
import { eventually } from '../lib/testing/eventually.ts';
import { UnansweredConnections } from './unanswered-connections.ts';

const rule = {
  ...{ key: 'web', family: 'ip', protocol: 'TCP', clusterIp: '10.96.0.5', port: 80, nodePort: 0 },
  ...{ externalIps: [], loadBalancerIps: [], localEndpoints: [], clusterEndpoints: [{ ip: '10.244.0.2', port: 80 }] },
};
const opening = (sourcePort, endpoint, destination = rule.clusterIp) => ({
  original: { source: '10.244.0.9', sourcePort, destination, destinationPort: 80 },
  reply: { source: endpoint, sourcePort: 80 },
});

t.test('only a connection that keeps waiting for a former endpoint is forgotten', async (t) => {
  const lasting = [opening(1, '10.244.0.7'), opening(2, '10.244.0.2'), opening(3, '10.244.0.7', '192.0.2.1')];
  const lists = [[...lasting, opening(4, '10.244.0.8')]];
  const forgotten = [];
  const netlink = {
    addresses: async () => [],
    conntrackList: async (family) => (family === 'ip' ? (lists.shift() ?? lasting) : []),
    conntrackDelete: async (tuples) => forgotten.push(...tuples.map(({ sourcePort }) => sourcePort)),
  };
  const unanswered = new UnansweredConnections(netlink, [], createLogger('proxy'));
  t.teardown(() => unanswered.stop());

  unanswered.requestSweep({ ports: new Map([['web', rule]]) });
  await eventually('a connection is forgotten', () => forgotten.length > 0);
  t.strictSame(forgotten, [1]);
});
