import t from 'tap';
import { areAgentsInCloud, internalIpsOf, nodeIpsAnnotation } from './node-addresses.ts';

t.test('text that is no IP address reaches no route or rule', async (t) => {
  const addresses = ['x', '192.0.2.1', '192.0.2.1/24'].map((address) => ({ type: 'InternalIP', address }));
  t.same(internalIpsOf({ metadata: {}, spec: {}, status: { addresses } }), ['192.0.2.1']);
});

t.test('one agent among others cannot put the cluster into a cloud', async (t) => {
  const server = { metadata: { labels: { 'node-role.kubernetes.io/control-plane': 'true' } } };
  const [inCloud, plain] = [{ metadata: { annotations: { [nodeIpsAnnotation]: '192.0.2.1' } } }, { metadata: {} }];
  t.same([[server], [server, inCloud, plain], [server, inCloud, inCloud]].map(areAgentsInCloud), [false, false, true]);
});
