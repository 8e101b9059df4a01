import t from 'tap';
import { componentsAnnotation } from '../../../daemon/apimachinery/balsa/component-report.ts';
import { node, pod } from '../../../daemon/apimachinery/testing/objects.ts';
import { nodeConditions } from '../../../daemon/kubelet/node/node-status.ts';
import { HeldFacts } from '../held-facts.ts';
import { walkFrom } from '../walk.ts';
import { withComponents } from './components.ts';
import { checkNode } from './node.ts';
import { nodeDown } from './pod-node.ts';

const row = (name, state = 'unhealthy') => ({ name, state, restarts: 0, message: '' });

function failingNode(name, ready, ...failing) {
  const report = JSON.stringify({ total: 9, components: failing.map((one) => row(one)) });
  const conditions = [{ type: 'Ready', status: ready }, { type: 'ComponentsDegraded' }];
  return { ...node(name, { annotations: { [componentsAnnotation]: report } }), kind: 'Node', status: { conditions } };
}

const podOn = (nodeName, state, spec = {}) => ({
  ...pod('web', { nodeName, dnsPolicy: 'ClusterFirst', schedulerName: 'default-scheduler', ...spec }),
  apiVersion: 'v1',
  kind: 'Pod',
  status: {
    containerStatuses: [{ state }],
    conditions: [{ type: 'Ready', status: state?.running ? 'True' : 'False' }],
  },
});
const service = (spec) => ({ apiVersion: 'v1', kind: 'Service', metadata: { name: 'web' }, spec });
const deployment = { apiVersion: 'apps/v1', kind: 'Deployment', metadata: { name: 'web' } };
const [running, crashed] = [{ running: {} }, { terminated: {} }];
const nodes = [
  failingNode('a', 'True', 'dns', 'network'),
  failingNode('b', 'True', 'proxy'),
  failingNode('c', 'Unknown'),
];

function causesOf(object, { client, leader = [], waits = false } = {}) {
  const facts = Object.assign(new HeldFacts({ nodes, leases: [] }, 0), {
    thorough: true,
    serverComponents: () => new Map([['server', leader]]),
  });
  const found = waits ? [{ id: 'RollingOut', level: 'waiting', summary: '' }] : [];
  return walkFrom(object, (one, walk) => withComponents(one, found, walk), facts, { client })
    .filter(({ level }) => level !== 'waiting')
    .map(({ level, summary, objects }) => `${level} ${objects[0].name} ${/component (\S+)/.exec(summary)[1]}`);
}

t.test('a failing component is a cause where it matters', async (t) => {
  t.same(causesOf(podOn('a', running)), ['will-break a dns', 'will-break a network']);
  t.same(causesOf(podOn('a', crashed)), ['down a dns', 'down a network']);
  t.same(causesOf(podOn('a', { waiting: { reason: 'ContainerCreating' } })), ['will-break a dns', 'down a network']);
  t.same(causesOf(podOn('a', { waiting: { reason: 'ErrImagePull' } })), ['will-break a dns', 'will-break a network']);
  t.same(causesOf(podOn('a', crashed, { hostNetwork: true })), []);
  t.same(causesOf(service({ clusterIP: '10.96.0.9' })), ['down a dns', 'down b proxy']);
  t.same(causesOf(service({ clusterIP: '10.96.0.9' }), { client: podOn('b', running) }), ['down b proxy']);
  t.same(causesOf(service({ clusterIP: 'None' })), ['down a dns']);
});

t.test("the leader's components, on a server without a Node", async (t) => {
  const leader = [row('leader', 'running'), row('scheduler', 'failed'), row('controllers', 'starting')];
  t.same(causesOf(podOn(undefined), { leader, waits: true }), ['down server scheduler']);
  t.same(causesOf(deployment, { leader, waits: true }), [], 'a change of leader');
  t.same(causesOf(deployment, { leader: [...leader, row('leadership')], waits: true }), ['down server controllers']);
  t.same(causesOf(deployment, { leader: leader.slice(0, 1), waits: true }), ['down web controllers'], 'disabled');
});

t.test('a ready pod on a silent node', async (t) => {
  const facts = Object.assign(new HeldFacts({ nodes }, 0), { thorough: true });
  const follow = () => [{ id: 'NodeNotReady' }];
  t.same(
    nodeDown(podOn('c', running), { facts, follow }).map(({ id }) => id),
    ['NodeNotReady', 'Failover'],
  );
  t.equal(nodeDown(podOn('a', running), { facts, follow }), undefined);
});

t.test('only a failing disk that pods need stands in for DiskPressure', async (t) => {
  const idsWith = (facts: object): string[] => {
    const failing = failingNode('a', 'True', 'disks');
    failing.status.conditions = nodeConditions(
      { pressures: { disk: true }, ...facts },
      failing.status.conditions,
      new Date(),
    );
    return walkFrom(failing, checkNode, new HeldFacts({ nodes: [failing] }, 0)).map(({ id }) => id);
  };
  t.strictSame(idsWith({}), ['NodePressure', 'ComponentFailed']);
  t.strictSame(idsWith({ diskProblem: 'the disk hangs' }), ['ComponentFailed']);
});
