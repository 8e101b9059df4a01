import t, { type Test } from 'tap';
import { pod, workload } from '../../apimachinery/testing/objects.ts';
import {
  deployments,
  endpointslices,
  leases,
  pods,
  services,
  statefulsets,
} from '../../apimachinery/types/resources.ts';
import { defaultEvictionLimits } from '../../controllers/node/zone-disruption.ts';
import { ThreeNodes, writesToShare } from './testing/three-nodes.ts';

const web = { namespace: 'default', name: 'web' };
const recreate = { strategy: { type: 'Recreate' } };

t.test('a pod serves until its replacement is available, also under a new leader', async (t) => {
  const cluster = await ThreeNodes.start(t, { fastFailover: false });
  await cluster.deploy('a', { minReadySeconds: 20 });
  await cluster.cordon('a');
  await cluster.request('a', 'NodeDrain');
  await cluster.restart();
  t.equal(await cluster.layout(), 'a:NodeDrain pending');
  await cluster.place('b');
  t.equal(await cluster.layout(), 'a:NodeDrain b');
  await cluster.pass(20);
  t.equal(await cluster.layout(), 'b');
  t.has((await cluster.client.get(deployments, web)).status, { replicas: 1, availableReplicas: 1 });
});

t.test('each available replacement relieves one pod, and scaling down takes the old pods too', async (t) => {
  const cluster = await ThreeNodes.start(t);
  await cluster.deploy('ab');
  for (const name of 'ab') await cluster.cordon(name);
  for (const name of 'ab') await cluster.request(name, 'NodeDrain');
  await cluster.place('c');
  t.match(await cluster.layout(), /^[ab]:NodeDrain c pending$/);
  await cluster.patch(deployments, web, { spec: { replicas: 1 } });
  t.equal(await cluster.layout(), 'c');
});

t.test('a rollout overtakes a replacement without losing the only replica', async (t) => {
  const cluster = await ThreeNodes.start(t);
  await cluster.deploy('a');
  await cluster.cordon('a');
  await cluster.request('a', 'NodeDrain');
  await cluster.place('b', false);
  const template = { metadata: { annotations: { restarted: 'now' } } };
  await cluster.patch(deployments, web, { spec: { template } });
  t.equal(await cluster.layout(), 'a:NodeDrain b:unready pending');
  await cluster.place('c');
  t.equal(await cluster.layout(), 'c');
});

t.test('a request does not make an unsafe pod run twice', async (t) => {
  const cluster = await ThreeNodes.start(t);
  await cluster.deploy('a', recreate);
  await cluster.cordon('a');
  await cluster.request('a', 'NodeDrain');
  t.equal(await cluster.layout(), 'a:NodeDrain');
});

t.test('an abandoned request ends with the cordon, or after ten minutes', async (t) => {
  const cluster = await ThreeNodes.start(t);
  await cluster.deploy('a');
  for (const end of [() => cluster.cordon('a', false), () => cluster.pass(600)]) {
    await cluster.cordon('a');
    await cluster.request('a', 'NodeDrain');
    await cluster.place('b', false);
    await end();
    t.equal(await cluster.layout(), 'a');
  }
});

t.test("a dead machine's pod leaves the endpoints, and is replaced at once", async (t) => {
  const cluster = await ThreeNodes.start(t);
  await cluster.deploy('ac');
  await cluster.judge('a', 'MachineUnreachable');
  t.equal(await cluster.layout(), 'a:NodeLost:unready c pending');
  await cluster.judge('a');
  t.equal(await cluster.layout(), 'a:unready c', 'a pod that fits nowhere else is still there when its node returns');
  await cluster.judge('a', 'MachineUnreachable');
  await cluster.place('b');
  t.equal(await cluster.layout(), 'b c');
});

t.test('an only replica without a Service is not replaced early', async (t) => {
  const cluster = await ThreeNodes.start(t);
  await cluster.deploy('a');
  await cluster.client.delete(services, web);
  await cluster.judge('a', 'MachineUnreachable');
  await cluster.pass(80);
  t.equal(await cluster.layout(), 'a:unready');
});

t.test("a dead machine's pod stays Ready while it is a Service's last endpoint", async (t) => {
  const cluster = await ThreeNodes.start(t);
  await cluster.deploy('a');
  await cluster.judge('a', 'MachineUnreachable');
  t.equal(await cluster.layout(), 'a:NodeLost pending');
});

t.test('an only replica that writes to a share is not replaced early, whoever asks', async (t) => {
  const cluster = await ThreeNodes.start(t);
  await cluster.deploy('a', {}, writesToShare);
  await cluster.judge('a', 'MachineUnreachable');
  t.equal(await cluster.layout(), 'a');
  await cluster.request('a', 'NodeLost');
  t.equal(await cluster.layout(), 'a');
});

t.test("another scheduler's pod is replaced once its node is tainted", async (t) => {
  const cluster = await ThreeNodes.start(t);
  await cluster.deploy('ac', {}, { schedulerName: 'other' });
  await cluster.judge('a', 'MachineUnreachable');
  t.equal(await cluster.layout(), 'a:unready c');
  await cluster.pass(80);
  t.equal(await cluster.layout(), 'a:NodeLost:unready c pending');
});

t.test('a new leader lets a node refute an old verdict', async (t) => {
  const cluster = await ThreeNodes.start(t);
  await cluster.deploy('ab');
  await cluster.stop();
  for (const name of 'ab') await cluster.judge(name, 'MachineUnreachable');
  await cluster.start();
  await cluster.pass(10);
  await cluster.judge('a');
  await cluster.pass(10);
  t.equal(await cluster.layout(), 'a b:NodeLost:unready pending');
});

for (const [name, options, spec, verdict] of [
  ['without the setting', { fastFailover: false }, {}, 'MachineUnreachable'],
  ['to a silent balsad without the setting', { fastFailover: false }, {}, 'DaemonSilent'],
  ['with a longer grace period', { nodeMonitorGraceMs: 60_000 }, {}, 'MachineUnreachable'],
  [
    'with evictions off',
    { evictionLimits: { ...defaultEvictionLimits, nodeEvictionRate: 0 } },
    {},
    'MachineUnreachable',
  ],
  ['to an unsafe pod', {}, recreate, 'MachineUnreachable'],
  ['when many nodes are lost', {}, {}, 'ManyNodesUnreachable'],
] as const)
  t.test(`Kubernetes' rules apply ${name}`, async (t) => {
    const cluster = await ThreeNodes.start(t, options);
    await cluster.deploy('a', spec);
    await cluster.judge('a', verdict);
    t.equal(await cluster.layout(), 'a');
    await cluster.pass(80);
    t.equal(await cluster.layout(), 'a:unready');
  });

t.test("a silent balsad's only replica serves until its replacement is Ready", async (t) => {
  const cluster = await ThreeNodes.start(t);
  await cluster.deploy('a');
  await cluster.judge('a', 'DaemonSilent');
  await cluster.pass(40);
  t.equal(await cluster.layout(), 'a', 'balsad may be restarting');
  await cluster.pass(40);
  t.equal(await cluster.layout(), 'a:NodeLost pending');
  await cluster.place('b');
  t.equal(await cluster.layout(), 'b');
});

t.test("a Service's last endpoint stays while its machine answers", async (t) => {
  const cluster = await ThreeNodes.start(t);
  await cluster.deploy('ab', recreate);
  await cluster.setCondition(pods, await cluster.podOn('b'), { type: 'Ready', status: 'False' });
  await cluster.judge('a', 'DaemonSilent');
  await cluster.pass(80);
  t.equal(await cluster.layout(), 'a b:unready');

  const spec = { renewTime: new Date(cluster.clock.now()).toISOString() };
  await cluster.client.create(leases, { metadata: { name: 'a', namespace: 'kube-node-lease' }, spec });
  await cluster.judge('a');
  await cluster.advance(10);
  t.equal(await cluster.layout(), 'a b:unready', 'the Lease is back before the Ready condition');

  await cluster.judge('a', 'DaemonSilent');
  await cluster.setCondition(pods, await cluster.podOn('b'), { type: 'Ready', status: 'True' });
  await cluster.pass(10);
  t.equal(await cluster.layout(), 'a:unready b', 'another endpoint takes over');
});

const controlledBy = (apiVersion: string, kind: string) => ({
  ownerReferences: [{ apiVersion, kind, name: 'db', uid: kind, controller: true }],
});
const ofOperator = controlledBy('example.org/v1', 'Database');
const ofStatefulSet = controlledBy('apps/v1', 'StatefulSet');

/** The pods `primary` on a and `standby` on b. The Service `web` selects the primary, and `all` selects both. */
async function startDatabase(t: Test, podOwner: object, setOwner: object = {}) {
  const cluster = await ThreeNodes.start(t, { controllers: ['endpointslice-controller'] });
  const metadata = { namespace: 'default', name: 'db', uid: 'StatefulSet', ...setOwner };
  cluster.client.seed(statefulsets, { ...workload('db', {}), metadata });
  for (const [name, selector] of Object.entries({ web: { role: 'primary' }, all: { app: 'db' } })) {
    const spec = { selector, ipFamilies: ['IPv4'], ports: [{ port: 5432, targetPort: 5432, protocol: 'TCP' }] };
    await cluster.client.create(services, { metadata: { namespace: 'default', name }, spec });
  }
  const instance = (role: string, nodeName: string, ip: string) => {
    const status = { phase: 'Running', podIP: ip, podIPs: [{ ip }], conditions: [{ type: 'Ready', status: 'True' }] };
    return pod(role, { nodeName }, { labels: { app: 'db', role }, ...podOwner }, status);
  };
  cluster.client.seed(pods, instance('primary', 'a', '10.244.0.2'));
  cluster.client.seed(pods, instance('standby', 'b', '10.244.1.2'));

  /** The nodes of a Service's ready endpoints. */
  const servedBy = async (service: string): Promise<string> => {
    await cluster.advance(2);
    return (await cluster.all(endpointslices))
      .filter(({ metadata }) => metadata.labels?.['kubernetes.io/service-name'] === service)
      .flatMap(({ endpoints }) => endpoints ?? [])
      .flatMap(({ conditions, nodeName }) => (conditions?.ready ? [nodeName] : []))
      .sort()
      .join(' ');
  };

  await cluster.judge('a', 'DaemonSilent');
  await cluster.pass(80);
  return { cluster, servedBy };
}

for (const [name, podOwner, setOwner, expected] of [
  ["an operator's primary turns unready", ofOperator, {}, 'a:unready b'],
  ["the primary of an operator's StatefulSet turns unready", ofStatefulSet, ofOperator, 'a:unready b'],
  ['the primary of a plain StatefulSet stays Ready', ofStatefulSet, {}, 'a b'],
] as const)
  t.test(`when its balsad is silent, ${name}, and stays the last endpoint`, async (t) => {
    const { cluster, servedBy } = await startDatabase(t, podOwner, setOwner);
    t.equal(await cluster.layout(), expected);
    t.equal(await servedBy('web'), 'a');

    await cluster.judge('a', 'MachineUnreachable');
    await cluster.pass(10);
    t.equal(await servedBy('web'), '', 'not after its machine has gone too');
  });

t.test("an operator's unready primary gets no traffic that another pod can take", async (t) => {
  const { cluster, servedBy } = await startDatabase(t, ofOperator);
  t.equal(await servedBy('all'), 'b');

  const promotion = { metadata: { labels: { role: 'primary' } } };
  await cluster.patch(pods, { namespace: 'default', name: 'standby' }, promotion);
  t.equal(await servedBy('web'), 'b');
});
