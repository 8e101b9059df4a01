import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import t, { type Test } from 'tap';
import { eventuallyMatches, eventuallySucceeds } from '../../../daemon/lib/testing/eventually.ts';
import { mountImageOf } from '../../../daemon/volumes/directories/node/image.ts';
import { demoPod } from '../../harness/manifests.ts';
import { createTestNode, eventually, requireRoot } from '../../harness/test-node.ts';
import { claim, localPathClass } from '../../harness/volumes.ts';

/** A node whose disks come and go. `local-path-guard.test.ts` has every way to lose a volume. */
requireRoot();
t.setTimeout(480_000);

const node = createTestNode(t);
const run = (program: string, ...args: string[]) => execFileSync(program, args, { encoding: 'utf8' }).trim();
// As on a host that systemd has booted, which the guide is for.
run('mount', '--bind', '--make-shared', node.directory, node.directory);
t.teardown(() => void run('umount', '--lazy', node.directory));
const [disk, mountPoint] = ['disk', 'mnt'].map((name) => join(node.directory, name));
for (const directory of [disk, mountPoint]) mkdirSync(directory);
const mountDisk = () => run('mount', '--bind', disk, mountPoint);

const storageClass = localPathClass('disk', { path: mountPoint });

function workload(name: string, storageClassName: string, volumeType = 'hostPath', subPath = ''): object[] {
  const container = {
    command: ['sh', '-c', 'until [ -e /tmp/stop ]; do sleep 0.2; done'],
    volumeMounts: [{ name: 'data', mountPath: '/data', subPath }],
  };
  const volumes = [{ name: 'data', persistentVolumeClaim: { claimName: name } }];
  return [
    claim(name, { storageClassName, annotations: { volumeType } }),
    demoPod(name, { terminationGracePeriodSeconds: 0, container, volumes }),
  ];
}

const inPod = (name: string, script: string) =>
  eventuallySucceeds(`${name} runs`, () =>
    node.kubectl(['exec', name, '--', 'sh', '-ec', `cd /data; ${script}; echo .`]),
  );
const volumeOf = (claim: string) => node.kubectl(['get', 'pvc', claim, '-o', 'jsonpath={.spec.volumeName}']);
const listed = async () => (await node.balsactl('volume', 'list')).stdout;
const waits = (t: Test, pod: string, message: RegExp) =>
  eventuallyMatches(t, () => node.kubectl(['get', 'events', `--field-selector=involvedObject.name=${pod}`]), message);
const pods = ['home', 'db', 'part', 'image', 'image-part'];
const write = (mebibytes: number) => `dd if=/dev/zero of=large bs=1M count=${mebibytes} 2>&1 || true; rm large`;

await t.test('a new volume is empty', async (t) => {
  mountDisk();
  await node.start();
  await node.apply(
    storageClass,
    ...workload('home', 'local-path', 'local'),
    localPathClass('sized', { enforceSize: 'true' }, { allowVolumeExpansion: true, mountOptions: ['noexec'] }),
    ...workload('image', 'sized', 'local'),
    ...workload('image-part', 'sized', 'hostPath', 'a/b'),
    ...workload('db', 'disk'),
    ...workload('part', 'disk', 'local', 'a/b'),
  );
  for (const pod of pods) t.equal(await inPod(pod, 'ls -A; echo rows > table'), '.\n');
  for (const pod of ['image', 'image-part']) t.match(await inPod(pod, write(5)), /No space left/);
  for (const pod of ['image', 'image-part'])
    t.match(await inPod(pod, "grep ' /data ' /proc/mounts"), /noexec/, 'a file-backed volume has its mount options');
});

await t.test("the guide's commands move the data directory to another disk", async (t) => {
  const [image, fstab, temporary] = ['image', 'fstab', 'temporary'].map((name) => join(node.directory, name));
  mkdirSync(temporary);
  writeFileSync(image, '');
  // Sparse; large enough that the node is under no disk pressure.
  truncateSync(image, 8 * 2 ** 30);
  run('mkfs.ext4', '-q', image);
  const device = run('losetup', '--find', '--show', image);
  // The device goes with its last mount.
  t.teardown(() => void run('losetup', '--detach', device));
  const guide = readFileSync(new URL('../../../docs/guide/storage.md', import.meta.url), 'utf8');
  const places = { '/dev/sdb1': device, '/mnt': temporary, '/var/lib/balsa': node.dataDir, '/etc/fstab': fstab };
  const commands = /to a larger disk\n.*?```sh\n(.*?)```/s
    .exec(guide)[1]
    .replace(new RegExp(Object.keys(places).join('|'), 'g'), (path) => places[path]);
  const balsad = [...node.programs.balsad, `--data-dir=${node.dataDir}`, `--run-dir=${node.runDir}`].join(' ');
  // This node has no unit: the test starts it.
  const script = `balsad() { ${balsad} "$@"; }; systemctl() { :; }; export LIBMOUNT_FSTAB=${fstab}\n${commands}`;
  await node.namespace.exec(['sh', '-c', script], { timeout: 180_000 });
  t.equal(run('findmnt', '-no', 'SOURCE', node.dataDir), device);
  rmSync(`${node.dataDir}.old`, { recursive: true });
  // The next test's boot without a disk.
  run('umount', mountPoint);
  await node.start();
  for (const pod of ['home', 'image', 'image-part']) t.equal(await inPod(pod, 'cat table'), 'rows\n.\n');
  t.match(await inPod('image', write(5)), /No space left/);
  // The last tests see these grown.
  const larger = JSON.stringify({ spec: { resources: { requests: { storage: '30Mi' } } } });
  for (const claim of ['home', 'image']) await node.kubectl(['patch', 'pvc', claim, '-p', larger]);
});

await t.test('pods wait for a disk that is not mounted, and start when it is', async (t) => {
  await node.apply(...workload('new', 'disk'));
  for (const pod of ['db', 'part']) await waits(t, pod, /FailedMount.*the volume is missing.*does not exist/);
  await waits(t, 'new', /FailedMount.*while nothing is mounted on/);
  t.same(readdirSync(mountPoint), []);
  const volume = await volumeOf('db');
  t.match(await node.balsactl('status'), { code: 1, stdout: new RegExp(`3 missing.*${volume} +default/db`, 's') });
  t.match(await node.balsactl('why', 'pod/db'), { code: 1, stdout: `balsactl volume accept ${volume}` });
  const deleted = await volumeOf('part');
  await node.kubectl(['delete', 'pod/part', 'pvc/part']);
  const state = () => node.kubectl(['get', 'pv', deleted, '-o', 'jsonpath={.status.phase} {.status.reason}']);
  await eventuallyMatches(t, state, /Released VolumeMissing/);
  mountDisk();
  t.equal(await inPod('db', 'cat table'), 'rows\n.\n');
  t.equal(await inPod('new', 'ls -A'), '.\n');
  await eventually('the deletion is done', async () => !(await listed()).includes(deleted));
  t.notOk(existsSync(join(disk, 'balsa-claims', `${deleted}_default_part`)));
  await eventually('the cluster is healthy', async () => (await node.balsactl('status')).code === 0);
});

await t.test('a container does not restart without its directory, until an empty one is accepted', async (t) => {
  const volume = await volumeOf('home');
  t.match(await node.balsactl('volume', 'accept', volume), { code: 1, stderr: /does not report .* as missing/ });
  t.equal((await node.balsactl('volume', 'accept', 'pvc-other')).code, 3);
  const directory = join(node.dataDir, 'local-path', `${volume}_default_home`);
  rmSync(directory, { recursive: true });
  await node.tryKubectl(['exec', 'home', '--', 'touch', '/tmp/stop']);
  await waits(t, 'home', /FailedMount.*the volume is missing/);
  t.match(await listed(), /Missing +default.home/);
  t.notOk(existsSync(directory));
  t.match(await node.balsactl('volume', 'accept', volume, '--yes'), { code: 0, stdout: /accepted/ });
  t.equal(await inPod('home', 'ls -A; echo new > table'), '.\n');
  t.same(readdirSync(directory), ['table']);
});

await t.test('claims grow under their pods', async (t) => {
  const sizes = () => node.kubectl(['get', 'pvc', 'home', 'image', '-o', 'jsonpath={..status.capacity.storage}']);
  await eventuallyMatches(t, sizes, /30Mi 30Mi/);
  t.notMatch(await inPod('image', write(30)), /No space left/);
  t.match(await inPod('image', write(35)), /No space left/);
});

await t.test('--clean unmounts images, and deletes them unless they are to be kept', async (t) => {
  await node.stop();
  const images = join(node.dataDir, 'local-path/.balsa-images');
  await node.balsad('--clean', '--keep-volumes');
  t.notMatch(readFileSync('/proc/self/mountinfo', 'utf8'), images);
  const path = run('find', dirname(images), '-maxdepth', '1', '-name', '*_default_image');
  await mountImageOf(path);
  t.equal(readFileSync(join(path, 'table'), 'utf8'), 'rows\n');
  await node.balsad('--clean', '--yes');
  t.notOk(existsSync(dirname(images)));
});
