import t from 'tap';
import { exportOf, object } from '../testing/old-cluster.ts';
import { nodePlanOf } from './node-plan.ts';

const node = (number, args, variables = {}) =>
  object('v1', 'Node', `n${number}`, {
    metadata: {
      labels: args[0] === 'server' ? { 'node-role.kubernetes.io/control-plane': 'true' } : {},
      annotations: { 'k3s.io/node-args': JSON.stringify(args), 'k3s.io/node-env': JSON.stringify(variables) },
    },
    status: { addresses: [{ type: 'InternalIP', address: `192.0.2.${number}` }] },
  });
const installs = (objects) =>
  nodePlanOf(exportOf(objects)).flatMap(({ nodes, commands: [command] }) =>
    command.includes(' install ') ? `${nodes}: ${command.replace(/.* install | --token <.*>/g, '')}` : [],
  );
const balancer = 'https://lb.test:6443';

t.test('servers become one cluster, whatever their flags', async (t) => {
  for (const flags of [[], ['--server', balancer]])
    t.strictSame(installs([1, 2, 3].map((number) => node(number, ['server', ...flags]))), [
      'n1: server --server=',
      'n2,n3: server --server https://192.0.2.1:6443',
    ]);
  t.strictSame(installs([node(1, ['server'], { K3S_URL: balancer }), node(2, ['server', '--https-listen-port=443'])]), [
    'n2: server --server=',
    'n1: server --server https://192.0.2.2:443',
  ]);
  t.strictSame(installs([node(1, ['server'], { K3S_DATASTORE_ENDPOINT: '********' })]), [
    'n1: server --server= --datastore-endpoint=',
  ]);
});

t.test('an agent joins at its load balancer, unless pods hold that address', async (t) => {
  const joining = (url, ...more) => installs([node(1, ['server']), node(2, ['agent'], { K3S_URL: url }), ...more])[1];
  const kubeVip = object('v1', 'Pod', 'kube-system/vip', {
    spec: { hostNetwork: true, containers: [{ image: 'kube-vip:1' }] },
  });
  t.equal(joining(balancer), `n2: agent --server ${balancer}`);
  t.equal(joining(balancer, kubeVip), 'n2: agent --server https://192.0.2.1:6443');
  t.equal(joining('https://a;reboot'), 'n2: agent --server https://192.0.2.1:6443');
});

t.test("the first server gets the names in the others' certificates", async (t) => {
  const [first] = installs([node(1, ['server']), node(2, ['server', '--tls-san=lb.test,192.0.2.2,$(reboot)'])]);
  t.equal(first, 'n1: server --server= --tls-san=lb.test');
  const listsAgent = ['server', '--tls-san', 'lb.test,n3,192.0.2.3'];
  t.strictSame(installs([node(1, listsAgent), node(2, listsAgent), node(3, ['agent'])]).slice(0, 2), [
    'n1: server --server= --tls-san= --tls-san=lb.test',
    'n2: server --server https://192.0.2.1:6443 --tls-san=',
  ]);
});
