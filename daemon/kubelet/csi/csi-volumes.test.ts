import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import t, { type Test } from 'tap';
import { attachedVolumeName, volumeAttachmentName } from '../../apimachinery/attached-volume.ts';
import {
  csidrivers,
  csinodes,
  nodes,
  persistentvolumeclaims,
  volumeattachments,
} from '../../apimachinery/types/resources.ts';
import { FakeClient } from '../../client/testing/fake-client.ts';
import { RuntimeError } from '../../host/runtime-error.ts';
import { createLogger } from '../../lib/logger.ts';
import { eventually } from '../../lib/testing/eventually.ts';
import { Capability, CsiDriver } from './csi-driver.ts';
import { CsiDrivers } from './csi-drivers.ts';
import { CsiNodeObject } from './csi-node.ts';
import { CsiVolumes } from './csi-volumes.ts';
import { stagingPath } from './volume-data.ts';

let calls: Record<string, unknown>[] = [];
let maxVolumesPerNode = 1n;
const record = (method: string) => async (request: { targetPath?: string }) => {
  calls.push({ method, ...request });
  if (request.targetPath) mkdirSync(request.targetPath, { recursive: true });
};
// The driver's side of gRPC is in test/integration/storage/csi.test.ts.
Object.assign(CsiDriver.prototype, {
  can: async (capability: Capability) => capability !== Capability.GET_VOLUME_STATS,
  info: async () => ({ nodeId: 'id', maxVolumesPerNode }),
  stage: record('stage'),
  publish: record('publish'),
  expand: record('expand'),
});

/** A node with the driver `disk`, whose CSIDriver has this spec if there is one. */
async function started(t: Test, spec: object | undefined, seLinux = false) {
  calls = [];
  const client = new FakeClient();
  const paths = { root: t.testdir(), podLogs: '' };
  const logger = createLogger('test', 'error');
  client.seed(nodes, { metadata: { name: 'n' }, spec: {} });
  if (spec) client.seed(csidrivers, { metadata: { name: 'disk' }, spec: { attachRequired: false, ...spec } });
  const drivers = new CsiDrivers(paths, new CsiNodeObject(client, 'n'), logger);
  await drivers.register({ name: 'disk', endpoint: join(paths.root, 'csi.sock'), versions: ['1.0.0'] });
  t.teardown(() => drivers.close());
  const events = { pod() {}, claim() {} };
  const hasSeLinux = async () => seLinux;
  const volumes = new CsiVolumes({
    client,
    nodeName: 'n',
    paths,
    drivers,
    logger,
    events,
    hasSeLinux,
    reportNode() {},
  } as never);
  const sources = {
    secret: async (namespace: string, name: string) => ({ data: { from: btoa(`${namespace}/${name}`) } }),
    serviceAccountToken: async (_, audience, seconds) => ({ token: `${audience} ${seconds}` }),
  };
  const setUp = (request: object, securityContext = {}, directory = 'volume') =>
    volumes.setUp({
      pod: { metadata: { uid: 'u', namespace: 'team' }, spec: { securityContext, containers: [{ name: 'c' }] } },
      volume: { name: 'v' },
      directory: join(paths.root, directory),
      sources,
      ...request,
    } as never);
  return { client, setUp, volumes, drivers, driver: drivers.get('disk'), directory: join(paths.root, 'volume') };
}

const inline = (csi: object = {}) => ({ volume: { name: 'v', csi: { driver: 'disk', ...csi } } });
const bound = (csi: object = {}, spec: object = {}) => ({
  persistent: { metadata: { name: 'pv' }, spec: { csi: { driver: 'disk', volumeHandle: 'h', ...csi }, ...spec } },
});

t.test('a driver is used only in its volumeLifecycleModes', async (t) => {
  for (const [spec, request, why] of [
    [undefined, inline(), '"Ephemeral" not supported by driver disk (no CSIDriver object)'],
    [{ volumeLifecycleModes: ['Persistent'] }, inline(), '(only supports ["Persistent"])'],
    [{ volumeLifecycleModes: ['Ephemeral'] }, bound(), '"Persistent" not supported by driver disk'],
  ] as const)
    await t.test(why, async (t) => {
      await t.rejects((await started(t, spec)).setUp(request), { message: why });
      t.same(calls, []);
    });
});

t.test('an inline volume is published with its fields, and again if the driver requires that', async (t) => {
  const { setUp } = await started(t, {
    volumeLifecycleModes: ['Ephemeral'],
    requiresRepublish: true,
    tokenRequests: [{ audience: 'vault', expirationSeconds: 900 }],
    serviceAccountTokenInSecrets: true,
  });
  const csi = { fsType: 'xfs', readOnly: true, volumeAttributes: { a: 'b' }, nodePublishSecretRef: { name: 'key' } };
  await setUp(inline(csi));
  await setUp(inline(csi));
  const publish = {
    method: 'publish',
    readonly: true,
    volumeCapability: { accessType: { value: { fsType: 'xfs' } } },
    volumeContext: { a: 'b' },
    secrets: { from: 'team/key', 'csi.storage.k8s.io/serviceAccount.tokens': 'vault 900' },
  };
  t.match(calls, [publish, publish]);
});

t.test('each step of a persistent volume gets its secret, and its options', async (t) => {
  const { client, setUp } = await started(t, {});
  const [claim] = client.seed(persistentvolumeclaims, {
    metadata: { name: 'c', namespace: 'team' },
    spec: {},
    status: { capacity: { storage: '1Gi' }, allocatedResourceStatuses: { storage: 'NodeResizePending' } },
  });
  const secret = (name: string) => ({ namespace: 'system', name });
  const csi = {
    fsType: 'ext4',
    volumeAttributes: { a: 'b' },
    nodeStageSecretRef: secret('stage'),
    nodePublishSecretRef: secret('publish'),
    nodeExpandSecretRef: secret('expand'),
  };
  await setUp({ claim, ...bound(csi, { mountOptions: ['noatime'], capacity: { storage: '2Gi' } }) }, { fsGroup: 7 });
  const volumeCapability = {
    accessType: { value: { fsType: 'ext4', mountFlags: ['noatime'], volumeMountGroup: '7' } },
  };
  t.match(calls, [
    { method: 'stage', volumeId: 'h', secrets: { from: 'system/stage' }, volumeCapability },
    { method: 'publish', secrets: { from: 'system/publish' }, volumeCapability, volumeContext: { a: 'b' } },
    { method: 'expand', secrets: { from: 'system/expand' } },
  ]);
  t.same((await client.get(persistentvolumeclaims, claim!.metadata)).status, { capacity: { storage: '2Gi' } });
});

t.test('under SELinux a driver with seLinuxMount labels a whole ReadWriteOncePod volume', async (t) => {
  const { setUp } = await started(t, { seLinuxMount: true }, true);
  let count = 0;
  const flags = async (mode: string, level: string, seLinuxChangePolicy?: string) => {
    await setUp(bound({}, { accessModes: [mode] }), { seLinuxOptions: { level }, seLinuxChangePolicy }, `v${count++}`);
    return calls.at(-1).volumeCapability.accessType.value.mountFlags;
  };
  t.same(await flags('ReadWriteOncePod', 's0:c1,c2'), ['context="system_u:object_r:container_file_t:s0:c1,c2"']);
  t.same(await flags('ReadWriteOncePod', 's0:c1,c2', 'Recursive'), []);
  t.same(await flags('ReadWriteOncePod', 's0",ro'), []);
  t.same(await flags('ReadWriteMany', 's0'), []);
});

t.test('the attach limit follows the driver with nodeAllocatableUpdatePeriodSeconds', async (t) => {
  const { client } = await started(t, { nodeAllocatableUpdatePeriodSeconds: 0.02 });
  const limit = async () => (await client.get(csinodes, { name: 'n' })).spec.drivers[0]?.allocatable?.count;
  t.equal(await limit(), 1);
  maxVolumesPerNode = 5n;
  await eventually('the new limit is published', async () => (await limit()) === 5);
});

const timesOut = () => Promise.reject(new Error('deadline exceeded'));

t.test('a volume whose teardown failed is staged and published again', async (t) => {
  const { setUp, volumes, driver, directory } = await started(t, {});
  Object.assign(driver, { unpublish: timesOut, unstage: timesOut });
  await setUp(bound());
  await t.rejects(volumes.tearDown(directory), /deadline exceeded/);
  await volumes.releaseUnused();
  await setUp(bound());
  t.same(
    calls.map(({ method }) => method),
    ['stage', 'publish', 'stage', 'publish'],
  );
});

t.test('teardown deletes no file that the driver left, and names a damaged record', async (t) => {
  const { setUp, volumes, driver, directory } = await started(t, {});
  Object.assign(driver, { unpublish: async () => {} });
  const [data, volumeData] = [join((await setUp(bound())).path, 'data'), join(directory, 'vol_data.json')];
  writeFileSync(data, 'kept');
  await t.rejects(volumes.tearDown(directory), { code: 'ENOTEMPTY' });
  t.ok(existsSync(volumeData), 'it can be tried again');
  writeFileSync(volumeData, '');
  await t.rejects(volumes.tearDown(directory), { message: `${volumeData} is damaged` });
  t.ok(existsSync(data));
});

t.test('teardown waits for a driver that has published the volume, also when the mount is gone', async (t) => {
  const { setUp, volumes, drivers, directory } = await started(t, { volumeLifecycleModes: ['Ephemeral'] });
  writeFileSync(join(mkdirSync(directory, { recursive: true })!, 'vol_data.json'), 'damaged');
  await setUp(inline());
  await drivers.deregister('disk');
  await t.rejects(
    volumes.tearDown(directory),
    /Unmounter.TearDownAt failed to get CSI client.*kubelet directory \/var\/lib\/kubelet/,
  );
});

t.test('a damaged record holds up only its own volume, and is repaired from what is known', async (t) => {
  const { client, setUp, volumes, driver, directory } = await started(t, {});
  const paths = { root: dirname(directory), podLogs: '' };
  Object.assign(driver, { unpublish: async () => {}, unstage: async () => {} });
  const inPod = (name: string) => `pods/u/volumes/kubernetes.io~csi/${name}`;
  const staged = (name: string) => dirname(stagingPath(paths, 'disk', name));
  const names = ['a', 'b', 'c'];
  for (const name of names)
    await setUp({ persistent: { ...bound({ volumeHandle: name }).persistent, metadata: { name } } }, {}, inPod(name));
  writeFileSync(join(paths.root, inPod('a'), 'vol_data.json'), '');
  writeFileSync(join(staged('b'), 'vol_data.json'), 'null');
  const volumesInUse = ['kubernetes.io/csi/disk^b', 'kubernetes.io/csi/disk^gone'];
  await client.patch(nodes, { name: 'n' }, { status: { volumesInUse } }, { type: 'merge', subresource: 'status' });
  t.same(await volumes.inUse(), [volumesInUse[0]]);
  for (const [name, left] of Object.entries({ c: ['a', 'b'], b: ['a'], a: [] })) {
    await volumes.tearDown(join(paths.root, inPod(name)));
    await volumes.releaseUnused();
    t.same(
      names.filter((one) => existsSync(staged(one))),
      left,
    );
  }
});

t.test('files that lie in the staging path without a mount outlive the release of the volume', async (t) => {
  const { setUp, volumes, driver, directory } = await started(t, {});
  Object.assign(driver, { unpublish: async () => {}, unstage: async () => {} });
  await setUp(bound());
  const staged = stagingPath({ root: dirname(directory), podLogs: '' }, 'disk', 'h');
  writeFileSync(join(staged, 'table'), 'kept');
  await volumes.tearDown(directory);
  await volumes.releaseUnused();
  t.ok(existsSync(join(staged, 'table')));
  t.notOk(existsSync(join(staged, '../vol_data.json')));
});

for (const [codes, unstages] of [
  [['InvalidArgument', 'Internal'], 0],
  [['DeadlineExceeded'], 1],
  [['Aborted', 'InvalidArgument'], 1],
])
  t.test(`a volume whose staging has failed with ${codes} is unstaged ${unstages} times`, async (t) => {
    const { setUp, volumes, driver } = await started(t, {});
    let count = 0;
    driver.unstage = async () => void count++;
    for (const code of codes) {
      driver.stage = () => Promise.reject(new RuntimeError(code, 'no'));
      await t.rejects(setUp(bound()), /MountDevice failed/);
    }
    await volumes.releaseUnused();
    t.equal(count, unstages);
  });

t.test('a volume that the node has no slot for says so, if its driver corrects the limit', async (t) => {
  for (const [period, errorCode, isAtAttachLimit] of [
    [60, 8, true],
    [60, 13, false],
    [undefined, 8, false],
  ])
    await t.test(`period ${period}, code ${errorCode}`, async (t) => {
      const { client, setUp } = await started(t, { attachRequired: true, nodeAllocatableUpdatePeriodSeconds: period });
      const status = { volumesInUse: [attachedVolumeName('disk', 'h')] };
      await client.patch(nodes, { name: 'n' }, { status }, { type: 'merge', subresource: 'status' });
      await t.rejects(setUp(bound()), { message: 'Volume not attached', isAtAttachLimit: false });
      client.seed(volumeattachments, {
        metadata: { name: volumeAttachmentName('disk', 'h', 'n') },
        spec: {},
        status: { attached: false, attachError: { errorCode } },
      });
      await t.rejects(setUp(bound()), { isAtAttachLimit });
    });
});
