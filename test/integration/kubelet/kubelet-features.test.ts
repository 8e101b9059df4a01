import { execFileSync, spawnSync } from 'node:child_process';
import { chmodSync, existsSync, mkdirSync, readFileSync, statSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { pod } from '../../../daemon/apimachinery/testing/objects.ts';
import { eventuallyMatches } from '../../../daemon/lib/testing/eventually.ts';
import { startingWith } from '../../../daemon/lib/testing/starting-with.ts';
import { runtimeName } from '../../harness/other-runtime.ts';
import { inPrivateNetwork } from '../../harness/private-network.ts';
import { createTestNode, eventually } from '../../harness/test-node.ts';
import { localPathClass } from '../../harness/volumes.ts';

/** What needs the kernel or the runtime to enforce it. containerd 1.x must refuse some of it; the full run runs this on 2.x too. */
if (inPrivateNetwork(t, import.meta.url)) {
  const run = (program: string, ...args: string[]) => execFileSync(program, args, { encoding: 'utf8' }).trim();
  const node = createTestNode(t);
  const at = (path: string) => join(node.directory, path);
  // The root of a user namespace must reach the run directory, as it can reach /run.
  chmodSync(node.directory, 0o711);
  chmodSync(node.dataDir, 0o700);
  mkdirSync(at('tree/below'), { recursive: true });
  mkdirSync(at('directory'));
  mkdirSync(at('disk/films'), { recursive: true });
  run('mount', '-t', 'tmpfs', 'tmpfs', at('tree/below'));
  const [formatted, raw] = ['formatted', 'raw'].map((name) => {
    writeFileSync(at(name), name);
    truncateSync(at(name), 8 << 20);
    if (name === 'formatted') run('mkfs.ext4', '-qF', at(name));
    const device = run('losetup', '--find', '--show', at(name));
    t.teardown(() => void run('losetup', '--detach', device));
    return device;
  });

  const object = (kind: string, name: string, spec: object, annotations = {}) => ({
    apiVersion: 'v1',
    kind,
    metadata: { name, annotations },
    spec,
  });
  const demoPod = (name: string, container: object, spec: object = {}, annotations = {}) => {
    const containers = [{ name: 'c', image: 'balsa.local/demo:v1', ...container }];
    return pod(name, { terminationGracePeriodSeconds: 0, containers, ...spec }, { annotations });
  };
  const claim = (name: string, spec: object = {}) =>
    object('PersistentVolumeClaim', name, {
      accessModes: ['ReadWriteOnce'],
      resources: { requests: { storage: '1Mi' } },
      ...spec,
    });
  const local = (name: string, local: object, { volumeMode = 'Filesystem', ...spec }) => [
    object('PersistentVolume', name, {
      accessModes: ['ReadWriteOnce'],
      capacity: { storage: '1Mi' },
      nodeAffinity: {
        required: { nodeSelectorTerms: [{ matchExpressions: [{ key: 'kubernetes.io/os', operator: 'Exists' }] }] },
      },
      ...{ local, volumeMode, ...spec },
    }),
    claim(name, { storageClassName: '', volumeName: name, volumeMode }),
  ];
  const claimed = (name: string) => ({ name, persistentVolumeClaim: { claimName: name } });
  const mounted = (...names: string[]) => names.map((name) => ({ name, mountPath: `/${name}` }));
  const noPages = { limits: { 'hugepages-2Mi': '0', memory: '128Mi' } };
  const items = [
    claim('data'),
    ...local('directory', { path: at('directory') }, { mountOptions: ['noexec', 'discard'] }),
    ...local('disk', { path: formatted, fsType: 'ext4' }, { mountOptions: ['noatime', 'nodev'] }),
    localPathClass('restricted', { path: at('disk') }, { mountOptions: ['noexec', 'nosuid,nodev'] }),
    claim('restricted', { storageClassName: 'restricted' }),
    ...local('raw', { path: raw }, { volumeMode: 'Block' }),
    demoPod(
      'storage',
      {
        resources: noPages,
        volumeMounts: [
          ...mounted('data', 'directory', 'disk', 'restricted', 'scratch', 'huge'),
          { name: 'restricted', mountPath: '/part/', subPath: 'part', readOnly: true },
        ],
        volumeDevices: [{ name: 'raw', devicePath: '/dev/raw' }],
      },
      {
        volumes: [
          ...['data', 'directory', 'disk', 'restricted', 'raw'].map(claimed),
          { name: 'scratch', emptyDir: {} },
          { name: 'huge', emptyDir: { medium: 'HugePages-2Mi' } },
        ],
      },
    ),
    demoPod('limited', {}, {}, { 'kubernetes.io/ingress-bandwidth': '8M', 'kubernetes.io/egress-bandwidth': '4M' }),
    demoPod(
      'recursive',
      { volumeMounts: [{ name: 'tree', mountPath: '/tree', readOnly: true, recursiveReadOnly: 'Enabled' }] },
      { volumes: [{ name: 'tree', hostPath: { path: at('tree') } }] },
    ),
    demoPod('strict', {}, { securityContext: { supplementalGroups: [7], supplementalGroupsPolicy: 'Strict' } }),
    demoPod(
      'signal',
      {
        command: [
          'sh',
          '-c',
          'trap "echo TERM >> /seen/log" TERM; trap "echo USR1 >> /seen/log" USR1; : > /seen/log; while :; do sleep 0.1; done',
        ],
        lifecycle: { stopSignal: 'SIGUSR1' },
        volumeMounts: mounted('seen'),
      },
      { volumes: [{ name: 'seen', hostPath: { path: at('seen'), type: 'DirectoryOrCreate' } }] },
    ),
    demoPod(
      'memory',
      { resources: { limits: { memory: '64Mi' } }, volumeMounts: mounted('memory') },
      { volumes: [{ name: 'memory', emptyDir: { medium: 'Memory', sizeLimit: '4Mi', mode: 0o750 } }] },
    ),
    claim('mapped'),
    demoPod(
      'mapped',
      { volumeMounts: mounted('mapped', 'image') },
      {
        hostUsers: false,
        volumes: [claimed('mapped'), { name: 'image', image: { reference: 'balsa.local/demo:v1' } }],
      },
    ),
  ];

  await node.start();
  await eventually('the default ServiceAccount', () => node.kubectl(['get', 'serviceaccount', 'default']));
  await node.kubectl(['create', '-f', '-'], { input: JSON.stringify({ apiVersion: 'v1', kind: 'List', items }) });
  const get = async (...what: string[]) => JSON.parse(await node.kubectl(['get', ...what, '-o', 'json']));
  const ready = (name: string) => node.kubectl(['wait', '--for=condition=Ready', `pod/${name}`, '--timeout=100s']);
  const sh = (name: string, script: string) => node.kubectl(['exec', name, '--', 'sh', '-c', script]);
  const warnings = (name: string) => () =>
    node.kubectl(['get', 'events', `--field-selector=type=Warning,involvedObject.name=${name}`]);
  const kubelet = (path: string) => node.kubectl(['get', '--raw', `/api/v1/nodes/${node.name}/proxy${path}`]);

  await t.test('local directories and disks, and huge pages, are mounted as they say', async (t) => {
    await ready('storage');
    const mounts = await sh('storage', 'cat /proc/mounts');
    t.match(readFileSync('/proc/mounts', 'utf8'), /local-volume\/directory \S+ \S*noexec/);
    t.match(mounts, new RegExp(`^${formatted} /disk ext4 \\S*noatime`, 'm'));
    t.match(mounts, /^\S+ \/huge hugetlbfs \S*pagesize=2M/m);
    t.equal(await sh('storage', 'head -c 3 /dev/raw'), 'raw');
    await eventuallyMatches(t, warnings('storage'), /UnsupportedMountOption .* options discard of volume "directory"/);
  });

  await t.test('noexec, nosuid and nodev hold inside the container', async (t) => {
    const mounts = await sh('storage', 'cat /proc/mounts');
    const restrictionsOf = (path: string) =>
      new RegExp(`^\\S+ ${path} \\S+ (\\S+)`, 'm')
        .exec(mounts)![1]!
        .match(/no(exec|suid|dev)/g)
        ?.join() ?? '';
    const wanted = {
      '/directory': 'noexec',
      '/disk': 'nodev',
      '/restricted': 'nosuid,nodev,noexec',
      '/part': 'nosuid,nodev,noexec',
    };
    const lost = Object.entries(wanted).filter(([path, options]) => restrictionsOf(path) !== options);
    // Other runtimes can only be asked, and the kubelet reports what they leave out.
    if (runtimeName !== 'containerd' && lost.length > 0)
      return eventuallyMatches(t, warnings('storage'), /removed the mount options no/);
    t.strictSame(lost, []);

    const tryIn = (path: string) => sh('storage', `cd ${path}; echo 'echo runs' > x; chmod +x x; ./x 2>&1; rm x`);
    t.match(await tryIn('/restricted'), /Permission denied/);
    t.match(await tryIn('/data'), /runs/);
  });

  await t.test("the host's accounts cannot reach a volume below a class's path", async (t) => {
    const { hostPath, local } = (await get('pv', (await get('pvc', 'restricted')).spec.volumeName)).spec;
    const list = (path: string) => spawnSync('ls', [path], { uid: 65534, gid: 65534, encoding: 'utf8' });
    t.match(list((hostPath ?? local).path).stderr, /Permission denied/);
    t.match(list(at('disk')).stdout, /films/);
  });

  await t.test('the summary and the metrics say how full volumes are', async (t) => {
    await sh(
      'storage',
      'for d in scratch disk directory; do head -c 2000000 /dev/zero > /$d/file; done; sync /disk/file',
    );
    const { pods } = JSON.parse(await kubelet('/stats/summary'));
    const stats = pods.find(({ podRef }) => podRef.name === 'storage');
    const volume = (name: string) => stats.volume.find((one) => one.name === name);
    for (const name of ['data', 'directory', 'disk']) t.same(volume(name).pvcRef, { name, namespace: 'default' });
    t.ok(volume('disk').usedBytes >= 2e6 && volume('disk').capacityBytes <= 8 << 20, 'a disk has its own figures');
    t.ok(volume('scratch').usedBytes >= 2e6 && volume('scratch').usedBytes < 3e6, 'an emptyDir counts its own files');
    t.ok(stats['ephemeral-storage'].usedBytes >= 2e6 && stats['ephemeral-storage'].usedBytes < 4e6, 'without claims');
    t.match(stats, {
      network: { name: 'eth0', rxBytes: Number, interfaces: startingWith({ name: 'eth0' }) },
      containers: [{ rootfs: { capacityBytes: Number }, logs: { inodesUsed: runtimeName === 'docker' ? 3 : 2 } }],
    });
    t.match(
      await kubelet('/metrics'),
      /^kubelet_volume_stats_available_bytes\{namespace="default",\w+="data"\} [1-9]/m,
    );
    t.notMatch(await kubelet('/stats/summary?only_cpu_and_memory=true'), 'ephemeral-storage');
  });

  await t.test('a pod goes without the data of its volumes', async (t) => {
    const { metadata } = await get('pod', 'storage');
    await node.kubectl(['delete', 'pod', 'storage']);
    await eventually('its directory is gone', () => !existsSync(join(node.dataDir, 'kubelet/pods', metadata.uid)));
    t.equal(statSync(at('directory/file')).size, 2e6);
  });

  await t.test('bandwidth annotations limit that pod alone, and leave nothing behind', async (t) => {
    await ready('limited');
    const limits = async () => (await node.namespace.exec(['tc', 'qdisc'])).match(/^qdisc tbf .*/gm) ?? [];
    t.match(await limits(), [/dev veth.* rate 8Mbit/, /dev balsa-bw\d+ .* rate 4Mbit/]);
    t.equal((await limits()).length, 2);
    const { status } = await get('pod', 'limited');
    t.ok(await eventually('it answers', () => node.namespace.exec(['curl', '-sfm5', `http://${status.podIP}:8080`])));
    await node.kubectl(['delete', 'pod', 'limited']);
    await eventually('its queues are gone', async () => (await limits()).length === 0);
  });

  async function offered() {
    const { runtimeHandlers, features } = (await get('node', node.name)).status;
    const ofHandler = runtimeHandlers?.find(({ name }) => name === '')?.features;
    return {
      recursive: ofHandler?.recursiveReadOnlyMounts === true,
      strict: features?.supplementalGroupsPolicy === true,
      mapped: ofHandler?.userNamespaces === true,
    };
  }
  const statusOf = async (name: string) => (await get('pod', name)).status.containerStatuses[0];

  await t.test('containerd 2 offers recursiveReadOnly, Strict and hostUsers, and containerd 1 does not', async (t) => {
    const isModern = !/ v?1\.\d+\.\d+/.test(run('containerd', '--version'));
    t.same(await offered(), { recursive: isModern, strict: isModern, mapped: isModern });
  });

  await t.test('recursiveReadOnly is enforced or refused', async (t) => {
    if (!(await offered()).recursive)
      return eventuallyMatches(t, warnings('recursive'), /requested recursive read-only mode, but it is not supported/);
    await ready('recursive');
    await t.rejects(sh('recursive', 'touch /tree/below/file'), /Read-only file system/);
    t.match(await statusOf('recursive'), { volumeMounts: startingWith({ recursiveReadOnly: 'Enabled' }) });
  });

  await t.test('supplementalGroupsPolicy Strict is enforced or refused', async (t) => {
    if (!(await offered()).strict)
      return eventuallyMatches(t, warnings('strict'), /SupplementalGroupsPolicyNotSupported/);
    await ready('strict');
    // Runtimes put the primary group first, under any policy.
    t.same((await statusOf('strict')).user, { linux: { uid: 0, gid: 0, supplementalGroups: [0, 7] } });
  });

  await t.test('a container gets its own stop signal once, and then SIGKILL', async (t) => {
    if (runtimeName === 'docker')
      return eventuallyMatches(t, warnings('signal'), /does not support lifecycle.stopSignal/);
    await ready('signal');
    t.equal((await statusOf('signal')).stopSignal, 'SIGUSR1');
    await eventually('the traps', () => existsSync(at('seen/log')));
    const seen = () => readFileSync(at('seen/log'), 'utf8');
    await node.kubectl(['delete', 'pod', 'signal', '--grace-period=600', '--wait=false']);
    await eventually('a signal', seen);
    await node.kubectl(['delete', 'pod', 'signal', '--grace-period=1']);
    t.equal(seen(), 'USR1\n');
  });

  await t.test('a memory volume is resized in place, but not below its files', async (t) => {
    await ready('memory');
    const resize = (spec: object) =>
      node.kubectl(['patch', 'pod', 'memory', '--subresource=resize', '-p', JSON.stringify({ spec })]);
    const limit = (sizeLimit: string) => resize({ volumes: [{ name: 'memory', emptyDir: { sizeLimit } }] });
    const mount = () => sh('memory', 'grep " /memory " /proc/mounts');
    await limit('96Mi');
    await eventuallyMatches(t, mount, /size=65536k/);
    await resize({ containers: [{ name: 'c', resources: { limits: { memory: '128Mi' } } }] });
    await eventuallyMatches(t, mount, /size=98304k/);

    await sh('memory', 'head -c 3000000 /dev/zero > /memory/file');
    await limit('2Mi');
    await eventuallyMatches(t, warnings('memory'), /ResizeError.*failed to resize volume memory: its files take/);
    await sh('memory', 'rm /memory/file');
    await eventuallyMatches(t, mount, /size=2048k/);
    t.match(await sh('memory', 'stat -c %a /memory'), /^750/);
    t.equal((await statusOf('memory')).restartCount, 0);
  });

  await t.test('hostUsers is enforced or refused', async (t) => {
    // Docker refuses the pod's image volume before that.
    if (!(await offered()).mapped)
      return eventuallyMatches(t, warnings('mapped'), /runtime does not support user namespaces|has no image volumes/);
    await ready('mapped');
    const script = 'touch /mapped/file; cat /proc/self/uid_map; stat -c %u /mapped/file; ls /image/bin/sh';
    t.match(await sh('mapped', script), /^ +0 +[1-9]\d+ +65536\n0\n/);
    const { spec } = await get('pv', (await get('pvc', 'mapped')).spec.volumeName);
    t.equal(statSync(join(spec.local.path, 'file')).uid, 0, 'the volume is idmapped');
  });
}
