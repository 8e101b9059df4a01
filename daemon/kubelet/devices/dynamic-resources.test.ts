import { join } from 'node:path';
import t from 'tap';
import { PodResourcesListerService as Lister } from '../../../proto/generated/podresources/v1/api.ts';
import {
  deviceclasses,
  events,
  nodes,
  pods,
  resourceclaims,
  resourceclaimtemplates,
  resourceslices,
  serviceaccounts,
} from '../../apimachinery/types/resources.ts';
import { controllerRows } from '../../controllers/controller-table.ts';
import { createLogger } from '../../lib/logger.ts';
import { soon } from '../../lib/testing/eventually.ts';
import { ManualClock } from '../../lib/testing/manual-clock.ts';
import { temporaryDirectory } from '../../lib/testing/temporary-directory.ts';
import { startInProcessCluster } from '../../node/testing/in-process-cluster.ts';
import { driver, exactly, podWithClaims, slice } from '../../scheduler/testing/device-objects.ts';
import { HollowRuntime } from '../hollow/hollow-runtime.ts';
import { cdiDevicesOf, startTestDriver, type TestDriver } from '../testing/dra-driver.ts';
import { startHollowKubelet } from '../testing/hollow-node.ts';
import { connectUnary } from '../unary-client.ts';
import { DraDrivers } from './dra-drivers.ts';

// The claim controller, the scheduler and a kubelet on the API, each with its own rights.
t.setTimeout(300_000);
const namespace = 'default';
const logger = createLogger('test', process.env['BALSA_LOG_LEVEL'] ?? 'silent');
const dataDir = temporaryDirectory(t);
const root = join(dataDir, 'kubelet');
const rows = controllerRows.filter(({ name }) => name === 'resourceclaim-controller');
const server = await startInProcessCluster({ controllers: { rows }, scheduler: true });
const clientOf = (name, ...groups) => server.api.clientFor({ name, groups: [...groups, 'system:authenticated'] });
const admin = clientOf('admin', 'system:masters');
const nodeClient = clientOf('system:node:n1', 'system:nodes');

const runtime = new HollowRuntime({ images: ['app:v1'] });
const pretend = (runtimeName, runtimeVersion) => {
  runtime.version = async () => ({ version: '0.1.0', runtimeName, runtimeVersion, runtimeApiVersion: 'v1' });
};
pretend('cri-o', '1.34.0');
const newKubelet = () => startHollowKubelet(runtime, { client: nodeClient, dataDir, logger });
let kubelet = await newKubelet();
let plugin: TestDriver;
t.teardown(async () => {
  plugin?.stop();
  await kubelet.stop();
  await server.stop();
});

const get = (resource, name) => admin.get(resource, { namespace, name });
const names = async (resource) => (await admin.list(resource)).items.map(({ metadata }) => metadata.name);
const runs = (name) => soon(`${name} runs`, async () => (await get(pods, name)).status.phase === 'Running');
const isGone = (name) => soon(`${name} is gone`, async () => !(await names(pods)).includes(name));
const remove = (name, gracePeriodSeconds = 1) => admin.delete(pods, { namespace, name }, { gracePeriodSeconds });
const isWarned = (name, text) =>
  soon(`${name}: ${text}`, async () =>
    (await admin.list(events)).items.some(
      ({ involvedObject, message }) => involvedObject.name === name && text.test(message),
    ),
  );
const cdiOf = (name) => runtime.containers.get(runtime.running(name).id).config.cdiDevices.map((device) => device.name);
const container = (name, ...claims) => ({ name, image: 'app:v1', resources: { claims } });
const createPod = (name, claim, more = {}) =>
  admin.create(
    pods,
    podWithClaims(namespace, name, [claim], { containers: [container(name, { name: claim })], ...more }),
  );
const createClaim = (name, count) =>
  admin.create(resourceclaims, {
    metadata: { namespace, name },
    spec: { devices: { requests: [exactly('r', { count })] } },
  });
const prepare = async ({ name }) => cdiDevicesOf(await get(resourceclaims, name), 'example.com/gpu');
const startDriver = (more = {}) => startTestDriver({ root, name: driver, prepare, ...more });

await admin.patch(nodes, { name: 'n1' }, { spec: { taints: null } }, { type: 'merge' });
await admin.create(serviceaccounts, { metadata: { namespace, name: 'default' } });
await admin.create(deviceclasses, { metadata: { name: 'gpu' }, spec: {} });
// A slice without a node name is not the kubelet's to delete, however long the driver is away.
await admin.create(resourceslices, slice('pool', ['a', 'b'], { allNodes: true }));

t.test('a pod waits for its driver, and each container gets the devices that it names', async (t) => {
  const spec = { devices: { requests: [exactly('left'), exactly('right')] } };
  await admin.create(resourceclaimtemplates, { metadata: { namespace, name: 'pair' }, spec: { spec } });
  await createPod('train', 'gpus', {
    resourceClaims: [{ name: 'gpus', resourceClaimTemplateName: 'pair' }],
    containers: [
      container('both', { name: 'gpus' }),
      container('right', { name: 'gpus', request: 'right' }),
      container('none'),
    ],
  });
  await isWarned('train', /DRA driver gpu.example.com is not registered/);
  t.equal(runtime.sandboxes.size, 0);
  plugin = await startDriver();
  await runs('train');
  t.same(['both', 'right', 'none'].map(cdiOf), [['example.com/gpu=a', 'example.com/gpu=b'], ['example.com/gpu=b'], []]);
  t.equal(plugin.calls.length, 1);
});

t.test('without its driver, a new kubelet restarts a container with its devices, and reports them', async (t) => {
  plugin.stop();
  await kubelet.stop();
  runtime.exit(runtime.running('right').id, 1);
  kubelet = await newKubelet();
  t.same(await soon('it restarts', () => cdiOf('right')), ['example.com/gpu=b']);

  const client = connectUnary(`unix://${root}/pod-resources/kubelet.sock`);
  t.teardown(() => client.close());
  const { podResources } = await client.call(Lister.get, { podName: 'train', podNamespace: namespace }, 0);
  const claimResources = [
    { cdiDevices: [{ name: 'example.com/gpu=b' }], driverName: driver, poolName: 'pool', deviceName: 'b' },
  ];
  const [claimName] = await names(resourceclaims);
  t.same(podResources.containers[1], {
    name: 'right',
    devices: [],
    dynamicResources: [{ claimName, claimNamespace: namespace, claimResources }],
  });
  t.same(await client.call(Lister.list, {}, 0), { podResources: [podResources] });
  t.same(await client.call(Lister.getAllocatableResources, {}, 0), { devices: [] });
  await t.rejects(client.call(Lister.get, { podName: 'train', podNamespace: 'other' }, 0), { code: 'NotFound' });
});

t.test('devices are unprepared before the next claim has them prepared', async (t) => {
  let refusal = 'still busy';
  const unprepare = () => {
    if (refusal !== undefined) throw new Error(refusal);
  };
  plugin = await startDriver({ apiVersion: 'v1beta1', unprepare });
  await createClaim('shared', 2);
  await createPod('first', 'shared');
  await remove('train');
  await isWarned('train', /NodeUnprepareResources of driver gpu.example.com failed .* still busy/);
  t.equal((await get(pods, 'train')).status.phase, 'Running', 'its devices are not free yet');
  await remove('train', 0);
  await isWarned('first', /waits until the devices of an earlier pod are unprepared/);
  refusal = undefined;
  await runs('first');
  await isGone('train');
  t.equal(plugin.calls.at(-1), 'prepare shared');
  await soon('the generated claim is deleted', async () => {
    // The garbage collector's part, should the pod have gone before the controller saw it end.
    for (const name of await names(resourceclaims))
      if (name !== 'shared') await admin.delete(resourceclaims, { namespace, name });
    return (await names(resourceclaims)).length === 1;
  });
});

t.test('a shared claim stays prepared until its last pod has gone, also if no kubelet saw that', async (t) => {
  plugin.calls.length = 0;
  await createPod('second', 'shared', { nodeName: 'n1' });
  await runs('second');
  await remove('first');
  await isGone('first');
  t.same(plugin.calls, []);
  await kubelet.stop();
  await remove('second', 0);
  await isGone('second');
  for (const id of [...runtime.sandboxes.keys()]) await runtime.removePodSandbox(id);
  kubelet = await newKubelet();
  t.same(await soon('it is unprepared', () => plugin.calls[0]), 'unprepare shared');
  await soon('it is deallocated', async () => (await get(resourceclaims, 'shared')).metadata.finalizers === undefined);
});

t.test('a pod does not run on a runtime without CDI, nor with an unallocated claim', async (t) => {
  pretend('containerd', '1.6.20~ds1');
  await createPod('old', 'shared');
  await isWarned('old', /has CDI devices, but containerd 1.6.20~ds1 does not support CDI; upgrade it to 1.7.2/);
  await createClaim('unallocated', 1);
  await createPod('pinned', 'unallocated', { nodeName: 'n1' });
  await isWarned('pinned', /ResourceClaim unallocated is not allocated/);
  t.equal(runtime.containers.size, 0);
  await remove('pinned');
  await isGone('pinned');
});

t.test('the slices of a driver are deleted when its last process has been gone for 30 s', async (t) => {
  await kubelet.stop();
  const clock = new ManualClock();
  const drivers = new DraDrivers({
    client: nodeClient,
    nodeName: 'n1',
    paths: { root },
    logger,
    clock,
    onRegister() {},
  });
  t.teardown(() => drivers.stop());
  const advance = async (seconds) => {
    for (let passed = 0; passed < seconds; passed += 10) {
      clock.advance(10_000);
      await soon('the check ends', () => clock.pending === 1);
    }
    return names(resourceslices);
  };
  await admin.create(resourceslices, slice('alive', ['x']));
  await admin.create(resourceslices, slice('elsewhere', ['x'], { nodeName: 'n2', driver: 'left.example.com' }));
  await admin.create(resourceslices, slice('left', ['x'], { nodeName: 'n1', driver: 'left.example.com' }));
  const info = (instance) => ({
    name: driver,
    endpoint: `/var/lib/kubelet/plugins/${driver}/${instance}.sock`,
    versions: ['v1.DRAPlugin'],
  });
  await t.rejects(
    drivers.register({ ...info('dra'), versions: ['v1alpha4.Node'] }),
    /needs one of \[v1.DRAPlugin, v1beta1/,
  );
  for (const instance of ['dra', 'stopped', 'killed']) await drivers.register(info(instance));
  await drivers.deregister(driver, info('stopped').endpoint);
  await drivers.start();
  t.same(await advance(20), ['alive', 'elsewhere', 'left', 'pool']);
  t.same(await advance(10), ['alive', 'elsewhere', 'pool']);
  plugin.stop();
  await advance(30);
  clock.advance(10_000);
  await soon('they are deleted', async () => !(await names(resourceslices)).includes('alive'));
});
