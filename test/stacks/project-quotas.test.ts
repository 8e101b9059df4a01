import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, statfsSync } from 'node:fs';
import { join } from 'node:path';
import t, { type Test } from 'tap';
import { temporaryDirectory } from '../../daemon/lib/testing/temporary-directory.ts';
import {
  backingOf,
  makeDirectory,
  removeDirectory,
  renameDirectory,
} from '../../daemon/volumes/directories/node/backing.ts';
import { sizeOf } from '../../daemon/volumes/directories/rules/size.ts';
import { unmountBelow } from '../harness/namespace.ts';
import { MiB, sh, sizedVolumes } from '../harness/sized-volumes.ts';

/** Project quotas on XFS and ext4. If this kernel has none, the file runs itself under user-mode Linux. */
t.setTimeout(7_200_000);

const mkfs = { xfs: 'mkfs.xfs -q', ext4: 'mkfs.ext4 -q -b 4096 -I 256 -O quota,project' };

function mountDisk(t: Test, type: string, options: string): string {
  const scratch = temporaryDirectory(t);
  t.teardown(() => unmountBelow(scratch));
  sh(`cd "$1"; mkdir disk; truncate -s 400M image; ${mkfs[type]} image; mount -o loop,${options} image disk`, scratch);
  return join(scratch, 'disk');
}

function hasQuotas(type: string): boolean {
  try {
    return Boolean(mountDisk(t, type, 'prjquota'));
  } catch {
    return false;
  }
}

/** As a pod's user: ext4 lets CAP_SYS_RESOURCE pass a limit. */
function fillMiB(path: string): number {
  sh('chmod 777 "$1"', path);
  spawnSync('dd', ['if=/dev/zero', 'of=all', 'bs=256k', 'count=400'], { cwd: path, uid: 1000, gid: 1000 });
  const written = Number(sh('stat -c %s "$1/all"; rm "$1/all"; sync -f "$1"', path));
  return Math.round(written / MiB);
}

const projectOf = (path: string) => sh('xfs_io -r -c lsproj "$1"', path).split(' = ')[1];
const quota = (disk: string, command: string) => sh('xfs_quota -x -f -c "$2" "$1"', disk, command);

async function testQuotas(t: Test, type: string): Promise<void> {
  const disk = mountDisk(t, type, 'prjquota');
  const root = join(disk, 'my volumes');
  sh('chmod 755 "$1/.."', disk);
  const { guard, provision } = sizedVolumes(t, root);
  const [a, b, large] = [provision('pvc-a', '8Mi'), provision('pvc-b', '4Mi'), provision('pvc-c', '1Gi')];
  for (const volume of [a, b]) await volume.admit();
  t.same([await backingOf(a.path), fillMiB(a.path), fillMiB(b.path)], ['Quota', 8, 4]);
  await t.rejects(large.admit(), /not enough free space/);
  t.notOk(existsSync(large.path));

  t.same([sizeOf(await a.grow('20Mi')), fillMiB(a.path), fillMiB(b.path)], [20 * MiB, 20, 4], 'it grows');
  t.match((await a.grow('1Gi')).status, { reason: 'SizeNotApplied', message: /not enough free space/ });
  await a.grow('20Mi');

  const id = projectOf(b.path);
  sh('mkfifo "$1/pipe"; ln -s "$2" "$1/link"; mkdir "$1/sub"', b.path, a.path);
  sh('xfs_io -c "chproj -D 7" "$1"', join(b.path, 'sub'));
  sh('xfs_io -c "chproj 7" "$1"', b.path);
  quota(disk, `limit -p bhard=1m 7`);
  await guard.checkAll();
  t.same(
    [projectOf(b.path) === '7', fillMiB(join(b.path, 'sub')), fillMiB(a.path)],
    [false, 4, 20],
    'a lost project is set again',
  );
  t.not(projectOf(b.path), id, 'with an ID that has no limit yet');
  t.match(quota(disk, 'report -p -n -N'), /^#7 +0 +0 +1024 /m, "the host's project keeps its limit");

  const incoming = join(root, '.balsa-operations/pvc-a.1/incoming');
  mkdirSync(join(incoming, '..'), { recursive: true });
  await makeDirectory(incoming, await a.read());
  const replaced = projectOf(a.path);
  await renameDirectory(a.path, join(incoming, '../replaced'));
  await renameDirectory(incoming, a.path);
  await removeDirectory(join(incoming, '..'));
  t.equal(fillMiB(a.path), 20, 'a restored volume has its limit');
  t.notMatch(quota(disk, 'report -p -n -N'), new RegExp(`^#${replaced} .* [1-9]`, 'm'), 'the old project is free');

  const sized = sizedVolumes(t, mountDisk(t, type, type === 'xfs' ? 'pqnoenforce' : 'defaults'));
  const image = sized.provision('pvc-d', '8Mi');
  await image.admit();
  t.equal(await backingOf(image.path), 'Image', 'accounting alone enforces nothing');
  t.equal(sizeOf(await image.grow('30Mi')), 30 * MiB);
  t.ok(statfsSync(image.path).bavail * 4096 >= 30 * MiB);
}

if (process.argv[2] === 'guest' || Object.keys(mkfs).every(hasQuotas))
  for (const type of Object.keys(mkfs)) await t.test(type, (t) => testQuotas(t, type));
else {
  const args = ['--import=tsx', 'test/harness/machines/run-in-uml.ts', 'test/stacks/project-quotas.test.ts', 'guest'];
  t.doesNotThrow(() => execFileSync(process.execPath, args, { stdio: ['ignore', 2, 2] }), 'under user-mode Linux');
}
