import t from 'tap';
import { mayReach } from './reachability.ts';

const podIn = (namespace: string, podIP: string, ports: object[] = []) => ({
  metadata: { namespace, labels: { app: namespace } },
  spec: { containers: [{ ports }] },
  status: { podIP },
});
const network = (namespace: string, spec: object) => ({
  policies: [{ metadata: { namespace }, spec: { policyTypes: ['Ingress'], ...spec } }],
  pods: [podIn('a', '10.244.0.2', [{ name: 'web', containerPort: 8080, hostPort: 88 }]), podIn('b', '10.244.0.3')],
  services: [
    {
      metadata: { namespace: 'a', name: 'app' },
      spec: { clusterIPs: ['10.96.0.5'], externalIPs: ['192.0.2.5'], ports: [{ port: 80, nodePort: 30080 }] },
      status: { loadBalancer: { ingress: [{ ip: '192.0.2.6' }] } },
    },
  ],
  slicesOf: () => [{ ports: [{ name: '', port: 8080 }], endpoints: [{ addresses: ['10.244.0.2'] }] }],
  labelsOf: (name: string) => ({ name }),
  isNodeAddress: (address: string) => address === '192.0.2.1',
});

t.test('every way to a closed pod is closed, but for its own namespace', async (t) => {
  for (const [address, port] of [
    ['10.244.0.2', 1],
    ['::ffff:af4:2', 1],
    ['10.96.0.5', 80],
    ['192.0.2.5', 80],
    ['192.0.2.6', 80],
    ['192.0.2.1', 30080],
    ['192.0.2.1', 88],
  ])
    t.same(
      ['a', 'b'].map((from) => mayReach(from, { address, port }, network('a', {}))),
      [true, false],
      `${address} ${port}`,
    );
  t.ok(mayReach('b', { address: '198.51.100.1', port: 30080 }, network('a', {})), 'outside the cluster');
});

t.test('peers, ports and egress count', async (t) => {
  const service = { address: '10.96.0.5', port: 80 };
  for (const [rule, wanted] of [
    [{}, true],
    [{ from: [{ podSelector: {} }] }, false],
    [{ from: [{ namespaceSelector: {}, podSelector: { matchLabels: { app: 'b' } } }] }, true],
    [{ from: [{ namespaceSelector: { matchLabels: { name: 'c' } } }] }, false],
    [{ from: [{ ipBlock: { cidr: '10.244.0.0/16' } }] }, true],
    [{ from: [{ ipBlock: { cidr: '10.0.0.0/8', except: ['10.244.0.0/16'] } }] }, false],
    [{ ports: [{ port: 'web' }] }, true],
    [{ ports: [{ port: 8000, endPort: 9000 }] }, true],
    [{ ports: [{ port: 80 }, { protocol: 'UDP' }] }, false],
  ])
    t.equal(mayReach('b', service, network('a', { ingress: [rule] })), wanted, JSON.stringify(rule));
  t.notOk(mayReach('b', service, network('b', { policyTypes: ['Egress'] })));
});

t.test("a load balancer at a node's external address is also at its internal one", async (t) => {
  const internal = { address: '192.0.2.1', port: 80 };
  const isNodeAddress = (address: string) => ['192.0.2.1', '192.0.2.6'].includes(address);
  t.notOk(mayReach('b', internal, { ...network('a', {}), isNodeAddress }));
  t.ok(mayReach('b', internal, network('a', {})), "but one at a pool's address is not");
});
