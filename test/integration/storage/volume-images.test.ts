import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, statfsSync, statSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import t, { type Test } from 'tap';
import { nodes } from '../../../daemon/apimachinery/types/resources.ts';
import { checkHostPath } from '../../../daemon/kubelet/volumes/host-path.ts';
import {
  backingOf,
  makeDirectory,
  removeDirectory,
  renameDirectory,
} from '../../../daemon/volumes/directories/node/backing.ts';
import { imageOf, linkNewImage, mountImageOf, unmountImages } from '../../../daemon/volumes/directories/node/image.ts';
import { leftoverDirectories } from '../../../daemon/volumes/directories/node/leftovers.ts';
import { freeSpaceAnnotation } from '../../../daemon/volumes/directories/rules/free-space.ts';
import { grownAnnotation, sizeOf } from '../../../daemon/volumes/directories/rules/size.ts';
import { makeRequestAnnotation } from '../../../daemon/volumes/directories/rules/volume.ts';
import { openStaging } from '../../../daemon/volumes/operations/node/staging.ts';
import { operationAnnotation } from '../../../daemon/volumes/operations/rules/operation.ts';
import { fill, MiB, sh, sizedVolumes } from '../../harness/sized-volumes.ts';
import { eventually, requireRoot } from '../../harness/test-node.ts';
import { mountFileSystem } from '../../harness/volumes.ts';

/** Volumes in image files. `missing-volumes.test.ts` has one under a pod, and test/stacks/project-quotas.test.ts the quotas. */
requireRoot();
t.setTimeout(300_000);

function setUp(t: Test, type = 'ext4', sizeMiB = 160) {
  const disk = mountFileSystem(t, type, sizeMiB);
  const volumes = sizedVolumes(t, disk);
  const used = async (size: string, name = 'pvc-1') => {
    const volume = volumes.provision(name, size);
    await volume.admit();
    writeFileSync(join(volume.path, 'table'), 'rows');
    return { ...volume, image: await imageOf(volume.path) };
  };
  return { ...volumes, disk, used };
}

const roomIn = (path: string) => statfsSync(path).bavail * statfsSync(path).bsize;
const holds = (t: Test, bytes: number, sizeMiB: number) =>
  t.ok(bytes >= sizeMiB * MiB && bytes <= (sizeMiB * 1.05 + 2) * MiB, `${bytes / MiB} MiB is about ${sizeMiB}`);
const rowsIn = (path: string) => readFileSync(join(path, 'table'), 'utf8');
const isReserved = (file: string) => statSync(file).blocks * 512 >= statSync(file).size;

await t.test('a new volume is empty and has about its size', async (t) => {
  const { provision } = setUp(t, 'ext4', 1700);
  for (const size of [1, 20, 255, 1024]) {
    const { path, admit } = provision(`pvc-${size}`, `${size}Mi`);
    await Promise.all([admit(), admit()]);
    t.same([await backingOf(path), readdirSync(path)], ['Image', []]);
    holds(t, size > 20 ? roomIn(path) : fill(join(path, 'all')), size);
    t.equal(sh('grep -c " $1 " /proc/self/mountinfo', (await imageOf(path)).mountPoint), '1', 'it is mounted once');
  }
});

for (const type of ['ext4', 'btrfs'])
  await t.test(`the room stays reserved on ${type}, after fstrim and on a full disk`, async (t) => {
    const { disk, used } = setUp(t, type, 200);
    const { path, image } = await used('16Mi');
    sh('fstrim "$1" || true', image.mountPoint);
    t.ok(isReserved(image.file));
    fill(join(disk, 'all'));
    for (const _ of ['write', 'overwrite']) {
      holds(t, fill(join(path, 'all')), 16);
      sh('rm "$1/all"; sync -f "$1"', path);
    }
  });

await t.test('an image is deleted from a full disk', async (t) => {
  const { disk, used } = setUp(t, 'xfs', 320);
  const { path } = await used('20Mi');
  sh(
    'at=0; for n in 8388608 262144 4096; do while fallocate -o $at -l $n "$1"; do at=$((at + n)); done; done',
    join(disk, 'filler'),
  );
  await removeDirectory(path);
  t.same(readdirSync(join(disk, '.balsa-images')), []);
});

await t.test('not enough free space leaves nothing behind', async (t) => {
  const { disk, provision } = setUp(t);
  const { path, admit } = provision('pvc-1', '1Gi');
  await t.rejects(admit(), /not enough free space on the node's disk for a volume file of 1134Mi/);
  t.same([readdirSync(join(disk, '.balsa-images')), readdirSync(disk).includes(basename(path))], [[], false]);
});

await t.test('a volume grows while it is open, but only as far as the disk allows', async (t) => {
  const { disk, guard, used } = setUp(t);
  const { path, image, grow, read } = await used('8Mi');
  t.equal(sizeOf(await grow('40Mi')), 40 * MiB);
  holds(t, roomIn(path), 40);
  writeFileSync(join(disk, 'other'), Buffer.alloc(40 * MiB));
  const refused = await grow('90Mi');
  t.match(
    [sizeOf(refused), refused.status],
    [40 * MiB, { reason: 'SizeNotApplied', message: /not enough free space/ }],
  );
  sh('rm "$1/other"; sync -f "$1"', disk);
  // As after a kill in the first step.
  sh('truncate -s +9M "$1"', image.file);
  await guard.checkAll();
  t.same([sizeOf(await read()), (await read()).status], [90 * MiB, { phase: 'Bound' }]);
  holds(t, roomIn(path), 90);
  t.same([rowsIn(path), isReserved(image.file)], ['rows', true]);
});

await t.test('a growth leaves the room without which the node would evict pods', async (t) => {
  const { disk, client, used } = setUp(t);
  const { grow } = await used('8Mi');
  const room = JSON.stringify([{ directories: [disk], freeBytes: 20 * MiB }]);
  client.seed(nodes, { metadata: { name: 'n', annotations: { [freeSpaceAnnotation]: room } } });
  const refused = await grow('80Mi');
  t.match([sizeOf(refused), refused.status], [8 * MiB, { reason: 'SizeNotApplied', message: /not enough free space/ }]);
  t.equal(sizeOf(await grow('20Mi')), 20 * MiB);
});

await t.test("an image that is staged in a class's path is unmounted, and reported if it is left", async (t) => {
  const { dataDir, client, provision } = setUp(t);
  const { path, read } = provision('pvc-1', '8Mi');
  const operation = { id: 'a', type: 'Clone', target: { volume: 'pvc-1', node: 'n', path } };
  const incoming = await openStaging({ operation, volume: await read(), dataDir });
  await unmountImages(dataDir);
  t.notOk(existsSync(incoming));
  t.match(await leftoverDirectories(client, dataDir), [/pvc-1\.a$/]);
});

await t.test('the files of a full volume fit into its copy', async (t) => {
  const { disk, used } = setUp(t, 'ext4', 200);
  const { path, grow } = await used('8Mi');
  const volume = await grow('64Mi');
  const incoming = join(disk, '.balsa-operations/pvc-1.a/incoming');
  await makeDirectory(incoming, volume, undefined, fill(join(path, 'all')));
  t.equal(sh('cp -a "$1/." "$2"', path, incoming), '');
  t.ok(roomIn(incoming) < 8 * MiB, 'with little to spare');
});

await t.test('an image that was interrupted before it was formatted is finished', async (t) => {
  const { disk, provision } = setUp(t);
  const { path, admit } = provision('pvc-1', '8Mi');
  await linkNewImage(path, disk, 'pvc-1');
  const { directory } = await imageOf(path);
  sh('mkdir "$1"; echo half > "$1/image.new"', directory);
  await admit();
  t.same([readdirSync(path), readdirSync(directory).sort()], [[], ['image', 'mount']]);
});

await t.test('a growth waits for a move', async (t) => {
  const { path, grow, annotate } = await setUp(t).used('8Mi');
  const source = { volume: 'pvc-1', node: 'n', path };
  const move = { id: 'a', type: 'Move', step: 'Fill', generation: 2, source, target: { ...source, node: 'm' } };
  await annotate({ [operationAnnotation]: JSON.stringify(move) });
  t.notOk((await grow('20Mi')).metadata.annotations[grownAnnotation]);
  await annotate({ [operationAnnotation]: null });
  t.equal(sizeOf(await grow('20Mi')), 20 * MiB);
});

await t.test('a synced file and a growth are on the disk when the power is cut', async (t) => {
  const { disk, used } = setUp(t);
  const { path, grow } = await used('8Mi');
  await grow('40Mi');
  sh('dd if=/dev/urandom of="$1/log" bs=1M count=30 conv=fsync; sync "$1/"', path);
  // The copy has what the disk was given, and nothing of either cache.
  const after = join(dirname(disk), 'after');
  sh('cp "$1/image" "$1/cut"; mkdir "$2"; mount -o loop "$1/cut" "$2"', dirname(disk), after);
  try {
    const copy = join(after, basename(path));
    t.equal(await mountImageOf(copy), undefined);
    t.equal(sh('cmp "$1/log" "$2/log"', path, copy), '');
    t.equal(statfsSync(copy).blocks, statfsSync(path).blocks);
  } finally {
    sh('umount -R "$1" || umount -l "$1"', after);
  }
});

await t.test('an image is mounted again, and nothing starts on its path before', async (t) => {
  const { dataDir, guard, used } = setUp(t);
  const { path, image, admit } = await used('8Mi');
  await unmountImages(dataDir);
  await t.rejects(checkHostPath(path, 'DirectoryOrCreate'), { code: 'ENOENT' }, 'as earlier releases set it up');
  sh('fallocate --dig-holes "$1"', image.file);
  await admit();
  t.equal(rowsIn(path), 'rows');
  await guard.checkAll();
  t.ok(isReserved(image.file), 'the holes of a copy are filled');
});

await t.test('another mount namespace does not keep the loop device', async (t) => {
  const { dataDir, used } = setUp(t);
  const { image } = await used('8Mi');
  const other = spawn('unshare', ['--mount', 'sh', '-c', 'echo; exec cat']);
  t.teardown(() => void other.kill());
  await once(other.stdout, 'data');
  await unmountImages(dataDir);
  t.ok(await eventually('the loop device is free', () => sh('losetup -j "$1"', image.file) === ''));
});

await t.test('a file system that has shut down is mounted again', async (t) => {
  const { path, admit } = await setUp(t).used('8Mi');
  sh('sync -f "$1"; xfs_io -x -c shutdown "$1/"', path);
  await eventually('the volume is back', () => admit().then(() => true));
  t.equal(rowsIn(path), 'rows');
});

await t.test('no pod goes on in an image that was deleted while it was mounted', async (t) => {
  const { path, image, admit, annotate } = await setUp(t).used('8Mi');
  rmSync(image.file);
  await t.rejects(admit(), /has lost its image/);
  await annotate({ [makeRequestAnnotation]: '2' });
  await admit();
  t.same([readdirSync(path), sh('losetup -j "$1" | wc -l', image.file)], [[], '1']);
});

const damages = {
  overwritten: [(file) => sh('dd if=/dev/zero of="$1" bs=4k count=1 conv=notrunc', file), /cannot be mounted/],
  'cut short': [(file) => sh('truncate -s 12M "$1"', file), /cannot be mounted/],
  deleted: [rmSync, /has lost its image/],
};
for (const [name, [damage, message]] of Object.entries(damages))
  await t.test(`an image that is ${name} is a missing volume until it is accepted`, async (t) => {
    const { dataDir, used } = setUp(t);
    const { path, image, admit, read, annotate } = await used('8Mi');
    await unmountImages(dataDir);
    await eventually('the loop device is free', () => sh('losetup -j "$1"', image.file) === '');
    damage(image.file);
    const sums = () => sh('find "$1" -maxdepth 1 -type f -exec cksum {} + | cut -d" " -f1', image.directory);
    const before = sums();
    await t.rejects(admit(), message);
    t.same([(await read()).status.reason, sums()], ['VolumeMissing', before]);
    await annotate({ [makeRequestAnnotation]: '2' });
    await admit();
    t.same([await backingOf(path), readdirSync(path)], ['Image', []]);
    t.ok(sums().includes(before), 'the damaged file is kept');
  });

await t.test("an image goes with its path through an operation's directory, and with its deletion", async (t) => {
  const { disk, used } = setUp(t);
  const { path, image, read } = await used('8Mi');
  const staging = join(disk, '.balsa-operations/pvc-1.a');
  const [incoming, replaced] = ['incoming', 'replaced'].map((name) => join(staging, name));
  mkdirSync(staging, { recursive: true });
  await makeDirectory(incoming, await read());
  writeFileSync(join(incoming, 'table'), 'restored');
  await makeDirectory(incoming, await read());
  await renameDirectory(path, replaced);
  await renameDirectory(incoming, path);
  t.same([rowsIn(path), rowsIn(replaced)], ['restored', 'rows']);
  await removeDirectory(staging);
  t.notOk(existsSync(image.directory));
  sh('mkdir "$1/share"; mount -t tmpfs none "$1/share"', path);
  await t.rejects(removeDirectory(path), /still mounted/);
  sh('umount "$1/share"', path);
  await removeDirectory(path);
  t.same(readdirSync(join(disk, '.balsa-images')), []);
  await eventually('no loop device is left', () => !sh('losetup --all').includes(`${disk}/`));
});
