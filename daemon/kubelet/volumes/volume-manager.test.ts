import { existsSync, mkdirSync, readdirSync, readFileSync, rmdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { pod } from '../../apimachinery/testing/objects.ts';
import { eventually } from '../../lib/testing/eventually.ts';
import { localPathObject } from '../../volumes/directories/rules/volume.ts';
import { volumesDirectory } from '../paths.ts';
import { configMap } from './api-volumes.ts';
import { hugePageSize } from './empty-dir.ts';
import { hostPath } from './host-path.ts';
import { unmountedLocalVolume } from './local-volume.ts';
import { reportingUnmount } from './tear-down.ts';
import { createVolumeManager } from './volume-manager.ts';

const paths = { root: join(t.testdir(), 'kubelet'), podLogs: '' };
const facts = { podIps: [], hostIps: [], nodeAllocatable: {} };
const node = { name: 'n', read: async () => ({ metadata: { labels: { 'kubernetes.io/hostname': 'n' } } }) };
let pods = 0;

/** Sets up a pod's one volume. `persistent`: the spec of the PersistentVolume behind its claim. */
async function setUp(source: object, persistent: object = {}, spec: object = {}, plugins?) {
  const sources = {
    claim: async () => ({ metadata: {}, spec: { volumeName: 'pv' }, status: { phase: 'Bound' } }),
    volume: async () => ({ metadata: { name: 'pv' }, spec: { capacity: { storage: '1Gi' }, ...persistent } }),
    configMap: async () => ({ data: { a: 'from the map', other: '' } }),
    secret: async () => ({ data: { b: btoa('from the secret'), other: '' } }),
    serviceAccountToken: async (_, audience, seconds) => ({ token: `${audience} ${seconds}` }),
  };
  const pod = {
    metadata: { name: 'p', uid: `uid-${pods++}` },
    spec: { containers: [], volumes: [{ name: 'v', ...source }], ...spec },
  };
  return (await createVolumeManager(paths, sources as never, { pod() {} }, node, plugins).setUp(pod, facts)).get('v')!;
}

t.test('in-tree volume types are refused by name', async (t) => {
  const types = [
    'awsElasticBlockStore',
    'azureDisk',
    'azureFile',
    'cephfs',
    'cinder',
    'fc',
    'flexVolume',
    'flocker',
    'gcePersistentDisk',
    'glusterfs',
    'iscsi',
    'photonPersistentDisk',
    'portworxVolume',
    'quobyte',
    'rbd',
    'scaleIO',
    'storageos',
    'vsphereVolume',
  ];
  for (const type of types) {
    const message = new RegExp(`: ${type} volumes are not supported; use a CSI driver$`);
    await t.rejects(setUp({ [type]: {} }), message);
    await t.rejects(setUp({ persistentVolumeClaim: { claimName: 'c' } }, { accessModes: [], [type]: {} }), message);
  }
  await t.rejects(setUp({ gitRepo: {} }), /gitRepo volumes are not supported; clone into an emptyDir/);
});

t.test('a pod cannot have one key copied without end', async (t) => {
  const items = Array.from({ length: 200 }, (_, index) => ({ key: 'b', path: `copy-${index}` }));
  const sources = Array(200).fill({ secret: { name: 's', items } });
  await t.rejects(setUp({ projected: { sources } }), { message: /projected volumes have more than 128 MiB/ });
});

t.test('huge pages have the size that the pod requests; an unknown medium is refused', async (t) => {
  const podWithHugePages = (...sizes: string[]) =>
    pod('p', {
      containers: sizes.map((size) => ({ name: size, resources: { limits: { [`hugepages-${size}`]: size } } })),
    });
  t.equal(hugePageSize(podWithHugePages('2Mi'), 'HugePages'), 2 ** 21);
  t.equal(hugePageSize(podWithHugePages('2Mi', '1Gi'), 'HugePages-1Gi'), 2 ** 30);
  t.throws(() => hugePageSize(podWithHugePages('2Mi', '1Gi'), 'HugePages'), /multiple huge page sizes/);
  t.throws(() => hugePageSize(podWithHugePages('2Mi'), 'HugePages-1Gi'), /no resource request/);
  await t.rejects(setUp({ emptyDir: { medium: 'HugePages' } }), /no resource request for huge pages/);
  await t.rejects(setUp({ emptyDir: { medium: 'Tape' } }), /unknown storage medium "Tape"/);
});

t.test('volumes of API objects have the files, paths and modes that they name', async (t) => {
  const fileOf = (root: string, name: string) =>
    `${(statSync(join(root, name)).mode & 0o777).toString(8)} ${readFileSync(join(root, name), 'utf8')}`;
  const missing = { key: 'missing', path: 'missing' };
  const configMap = { name: 'm', optional: true, items: [{ key: 'a', path: 'map', mode: 0o400 }, missing] };
  const secret = { name: 's', optional: true, items: [{ key: 'b', path: 'secret' }, missing] };
  const downwardAPI = {
    items: [
      { path: 'name', mode: 0o444, fieldRef: { apiVersion: 'v1', fieldPath: 'metadata.name' } },
      { path: 'cpu', resourceFieldRef: { containerName: 'c', resource: 'limits.cpu', divisor: '1m' } },
    ],
  };
  const serviceAccountToken = { audience: 'vault', expirationSeconds: 700, path: 'token' };
  const spec = { containers: [{ name: 'c', resources: { limits: { cpu: '2' } } }] };
  const defaultMode = 0o640;
  const files = {
    map: '400 from the map',
    secret: '640 from the secret',
    name: '444 p',
    cpu: '640 2000',
    token: '640 vault 700',
  };
  const sources = [{ configMap }, { secret }, { downwardAPI }, { serviceAccountToken }];
  for (const [source, names] of [
    [{ projected: { defaultMode, sources } }, Object.keys(files)],
    [{ configMap: { ...configMap, defaultMode } }, ['map']],
    [{ secret: { ...secret, secretName: 's', defaultMode } }, ['secret']],
    [{ downwardAPI: { ...downwardAPI, defaultMode } }, ['name', 'cpu']],
  ] as const) {
    const { path } = await setUp(source, {}, spec);
    for (const name of names) t.equal(fileOf(path, name), files[name]);
  }
  const { path } = await setUp(
    { projected: { sources } },
    {},
    { ...spec, securityContext: { runAsUser: process.getuid() || 7 } },
  );
  t.same(
    ['map', 'token'].map((name) => statSync(join(path, name)).uid),
    [process.getuid(), process.getuid() || 7],
  );
  await t.rejects(setUp({ configMap: { ...configMap, optional: false } }), /non-existent config key: missing/);
});

t.test(
  "a file belongs to its item's user, or else to the volume's",
  { skip: process.getuid() !== 0 && 'needs root' },
  async (t) => {
    async function owners(source: object, spec: object = {}) {
      const { path } = await setUp(source, {}, spec);
      const names = readdirSync(join(path, '..data')).sort();
      return names
        .map((name) => statSync(join(path, name)))
        .map(({ uid, mode }) => `${uid} ${(mode & 0o777).toString(8)}`);
    }
    const twice = (item: object) => [
      { ...item, path: 'a' },
      { ...item, path: 'b', user: 0 },
      { ...item, path: 'c', user: 8 },
    ];
    const configMap = { name: 'm', items: twice({ key: 'a' }) };
    const secret = { name: 's', secretName: 's', items: twice({ key: 'b' }) };
    const downwardAPI = { items: twice({ fieldRef: { fieldPath: 'metadata.name' } }) };
    for (const [kind, source] of Object.entries({ configMap, secret, downwardAPI })) {
      const expected = ['7 644', '0 644', '8 644'];
      t.same(await owners({ [kind]: { ...source, defaultUser: 7 } }), expected, kind);
      t.same(await owners({ projected: { defaultUser: 7, sources: [{ [kind]: source }] } }), expected, kind);
    }
    t.same(await owners({ configMap: { name: 'm', defaultUser: 7 } }), ['7 644', '7 644']);

    const sources = twice({}).map((serviceAccountToken) => ({ serviceAccountToken }));
    const asUser = { containers: [{ name: 'c' }], securityContext: { runAsUser: 9 } };
    t.same(await owners({ projected: { sources } }), ['0 644', '0 600', '8 600']);
    t.same(await owners({ projected: { sources } }, asUser), ['9 600', '0 600', '8 600']);
    t.same(await owners({ projected: { sources, defaultUser: 7 } }, asUser), ['7 600', '0 600', '8 600']);
  },
);

t.test('an emptyDir has its mode', async (t) => {
  const modeOf = async (emptyDir: object) => statSync((await setUp({ emptyDir })).path).mode & 0o7777;
  t.equal(await modeOf({}), 0o777);
  for (const mode of [0, 0o750, 0o1777]) t.equal(await modeOf({ mode }), mode);
});

t.test('a claim is used only in its volumeMode', async (t) => {
  const use = (volumeMode: string, field: string, list = 'containers') =>
    setUp(
      { persistentVolumeClaim: { claimName: 'c' } },
      { volumeMode, hostPath: { path: join(paths.root, '..') } },
      { [list]: [{ name: 'c', [field]: [{ name: 'v' }] }] },
      [unmountedLocalVolume],
    );
  await t.rejects(use('Block', 'volumeMounts'), /volume v has volumeMode Block, but is specified in volumeMounts/);
  await t.rejects(use('Filesystem', 'volumeDevices', 'initContainers'), /but is specified in volumeDevices/);
  await t.resolves(use('Filesystem', 'volumeMounts'));
});

t.test('a hostPath must be of its type', async (t) => {
  const path = join(paths.root, '../made');
  await t.rejects(setUp({ hostPath: { path, type: 'Directory' } }), /is not a directory/);
  t.match(await setUp({ hostPath: { path, type: 'DirectoryOrCreate' } }), { path });
  await t.rejects(setUp({ hostPath: { path, type: 'File' } }), /is not a file/);
});

t.test("only a pod that has started gets another node's volume, or a deleted claim", async (t) => {
  const path = join(paths.root, '../pvc-1_default_a');
  const reasons: string[] = [];
  const mount = (home: string, phase: string, metadata = {}) => {
    const sources = {
      claim: async () => ({ metadata, spec: { volumeName: 'pvc-1' }, status: { phase: 'Bound' } }),
      volume: async () => localPathObject({ volume: 'pvc-1', node: home, path }, {}),
    };
    const manager = createVolumeManager(paths, sources, { pod: (_pod, _type, reason) => reasons.push(reason) }, node, [
      unmountedLocalVolume,
    ]);
    const volumes = [{ name: 'v', persistentVolumeClaim: { claimName: 'a' } }];
    return manager.setUp({ metadata: { uid: 'u' }, spec: { volumes }, status: { phase } }, facts);
  };
  const deleted = { deletionTimestamp: '2026-01-01T00:00:00Z' };
  await t.rejects(mount('other', 'Pending'), /MountVolume.NodeAffinity check failed for volume "pvc-1"/);
  await t.rejects(mount('n', 'Pending', deleted), /PVC is being deleted/);
  await t.rejects(mount('n', 'Pending'), /ENOENT/, 'the plugin does not make the directory');
  mkdirSync(path);
  await t.resolves(mount('n', 'Pending'));
  await t.resolves(mount('n', 'Running', deleted));
  await t.resolves(mount('other', 'Running'));
  t.same(reasons, ['VolumeSplit']);
});

t.test('a stuck volume stays, and the others of its kind are torn down', async (t) => {
  const directory = join(volumesDirectory(paths, 'stuck'), 'kind');
  for (const name of ['a', 'b']) mkdirSync(join(directory, name), { recursive: true });
  let isStuck = true;
  const tearDown = async (path: string) => {
    if (isStuck && path.endsWith('/a')) throw new Error('the driver is down');
    rmdirSync(path);
  };
  const said: string[] = [];
  const events = { pod: (_pod, _type, reason, message) => said.push(`${reason} ${message}`) };
  const manager = createVolumeManager(paths, {} as never, events, node, [{ name: 'kind', tearDown } as never]);
  await t.rejects(manager.tearDown('stuck', pod('p')), /the driver is down/);
  t.same(said, ['FailedUnmount UnmountVolume.TearDown failed for volume "a" : the driver is down']);
  t.strictSame(readdirSync(directory), ['a']);
  isStuck = false;
  await manager.tearDown('stuck');
  t.notOk(existsSync(directory));
});

t.test('a running pod keeps the volumes whose sources have gone', async (t) => {
  const path = join(paths.root, '../kept');
  const sources = {
    configMap: async () => ({ data: { a: 'kept' } }),
    claim: async () => ({ metadata: {}, spec: { volumeName: 'pv' }, status: { phase: 'Bound' } }),
    volume: async () => ({ metadata: { name: 'pv' }, spec: { hostPath: { path } } }),
  };
  const reasons: string[] = [];
  const events = { pod: (_pod, _type, reason) => reasons.push(reason) };
  const start = () => createVolumeManager(paths, sources, events, node, [configMap, unmountedLocalVolume]);
  const map = { name: 'map', configMap: { name: 'm' } };
  const podWith = (...volumes) => ({ metadata: { uid: 'kept' }, spec: { containers: [], volumes } });
  const both = podWith(map, { name: 'data', persistentVolumeClaim: { claimName: 'c' } });
  const manager = start();
  await manager.setUp(both, facts);
  sources.volume = async () => ({ metadata: { name: 'other' }, spec: { hostPath: { path: `${path}-other` } } });
  t.match((await manager.setUp(both, facts)).get('data'), { path: /kept$/ }, 'a claim that was made again');
  sources.claim = sources.configMap = () => Promise.reject(new Error('not found'));
  t.equal(readFileSync(join((await manager.setUp(both, facts)).get('map')!.path, 'a'), 'utf8'), 'kept');
  t.same(reasons, ['FailedMount', 'FailedMount', 'FailedMount']);
  await t.resolves(start().setUp(podWith(map), facts, undefined, true), 'after a restart of the kubelet');
  await t.rejects(start().setUp(podWith(map), facts), /not found/, 'after a reboot the files may not be whole');
  await t.rejects(manager.setUp(podWith({ ...map, name: 'never-written' }), facts), /not found/);
});

t.test('an unmount that hangs is reported while it does', async (t) => {
  const said: string[] = [];
  const hang = async () => void (await eventually('the warning', () => said.length > 0));
  await reportingUnmount('volume "a"', (message) => said.push(message), hang, 10);
  t.match(said, [/has not finished for volume "a"/]);
});

t.test('a hostPath of the wrong type holds up only a pod that has not started', async (t) => {
  const spec = { hostPath: { path: join(paths.root, '../gone'), type: 'File' } };
  const sources = {
    claim: async () => ({ metadata: {}, spec: { volumeName: 'pv' }, status: { phase: 'Bound' } }),
    volume: async () => ({ metadata: { name: 'pv' }, spec }),
  };
  for (const source of [spec, { persistentVolumeClaim: { claimName: 'c' } }]) {
    const manager = createVolumeManager(paths, sources, { pod() {} }, node, [hostPath, unmountedLocalVolume]);
    const user = { metadata: { uid: 'typed' }, spec: { volumes: [{ name: 'v', ...source }] } };
    await t.rejects(manager.setUp(user, facts), /is not a file/);
    t.equal((await manager.setUp(user, facts, undefined, true)).get('v')?.path, spec.hostPath.path);
  }
});

t.test('a pod that bypassed the scheduler is told why its claim is not bound', async (t) => {
  const manager = createVolumeManager(paths, { claim: async () => ({ metadata: {}, spec: {} }) }, { pod() {} }, node);
  const volumes = [{ name: 'v', persistentVolumeClaim: { claimName: 'c' } }];
  await t.rejects(
    manager.setUp({ metadata: { uid: 'named' }, spec: { volumes } }, facts),
    /spec.nodeName .* use a nodeSelector/,
  );
});

t.test("a volume at /run/secrets has a mount point for the service account's token", async (t) => {
  const volumeMounts = [
    { name: 'v', mountPath: '/run/secrets' },
    { name: 'token', mountPath: '/var/run/secrets/kubernetes.io/serviceaccount' },
  ];
  const { path } = await setUp({ configMap: { name: 'm' } }, {}, { containers: [{ volumeMounts }] });
  t.ok(existsSync(join(path, 'kubernetes.io/serviceaccount')));
});
