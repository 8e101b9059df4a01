import { chmodSync, mkdirSync, rmSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import t, { type Test } from 'tap';
import { createLogger } from '../../../lib/logger.ts';
import { temporaryDirectory } from '../../../lib/testing/temporary-directory.ts';
import { closeParentsOf } from './privacy.ts';

const logger = createLogger('test', 'silent');

/** A volume as 0.6.0 has left it, in a directory that every account reaches. */
function oldVolume(t: Test, ...neighbours: string[]) {
  const root = temporaryDirectory(t, '/tmp');
  const path = join(root, 'disk/pvc-1_default_a');
  const disk = dirname(path);
  for (const name of ['pvc-1_default_a', '.balsa-identities', ...neighbours])
    mkdirSync(join(disk, name), { recursive: true });
  for (const directory of [root, disk]) chmodSync(directory, 0o755);
  chmodSync(path, 0o777);
  const check = async () => [(await closeParentsOf([path], logger))?.kind, statSync(disk).mode & 0o7777];
  return { root, disk, path, check };
}

t.test('a directory with nothing but volumes is closed to others', async (t) => {
  t.strictSame(await oldVolume(t, 'lost+found', 'balsa-claims').check(), [undefined, 0o750]);
});

t.test('a directory that others use keeps its mode, and is reported while a volume can be reached', async (t) => {
  const { root, path, check } = oldVolume(t, 'films');
  t.strictSame(await check(), ['VolumesExposed', 0o755]);
  chmodSync(root, 0o700);
  t.strictSame(await check(), [undefined, 0o755]);
  chmodSync(root, 0o755);
  chmodSync(path, 0o770);
  t.strictSame(await check(), [undefined, 0o755]);
});

t.test('a directory for temporary files keeps its mode', async (t) => {
  const { disk, check } = oldVolume(t);
  chmodSync(disk, 0o1777);
  t.strictSame(await check(), ['VolumesExposed', 0o1777]);
});

t.test('the mount point of an absent disk keeps its mode', async (t) => {
  const { path, check } = oldVolume(t);
  rmSync(path, { recursive: true });
  t.strictSame(await check(), [undefined, 0o755]);
});
