import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import { join } from 'node:path';
import * as fc from 'fast-check';
import t, { type Test } from 'tap';
import { hasEntries } from '../../host/files.ts';
import { isolatedFiles } from '../../lib/isolated-files/isolated-files.ts';
import { resolveSubPath } from '../container/sub-path.ts';
import { applyFsGroup } from '../volumes/ownership.ts';
import { readBeneath } from './beneath.ts';
import { readMountedFile, writeMountedFile } from './mounted-file.ts';
import { emptyDirectory, removePodTree } from './remove.ts';

/** A volume, and beside it a directory of the host with the same names. */
function layOut(t: Test): { volume: string; host: string } {
  const root = fs.realpathSync(t.testdir({ volume: { d: { f: 'pod' } }, host: { f: 'host' } }));
  return { volume: join(root, 'volume'), host: join(root, 'host') };
}

const read = async (root: string, path: string): Promise<string> => (await readBeneath(root, path, 100)).toString();

t.test('links are followed within the volume, and nowhere else', async (t) => {
  const { volume, host } = layOut(t);
  const inside = {
    relative: 'd/f',
    absolute: `${volume}/d/f`,
    'd/up': '../d/f',
    around: '../volume/d/f',
    chain: 'd/up',
  };
  const outside = {
    out: `${host}/f`,
    'd/out': '../../host/f',
    missing: `${host}/none`,
    magic: `/proc/self/root${volume}/d/f`,
  };
  for (const [name, target] of Object.entries({
    ...inside,
    ...outside,
    loop: 'loop',
    parent: '..',
    beside: `${volume}2`,
  }))
    fs.symlinkSync(target, join(volume, name));
  for (const path of Object.keys(inside)) t.equal(await read(volume, path), 'pod', path);
  for (const path of [...Object.keys(outside), 'parent/host/f', '../host/f', 'beside'])
    await t.rejects(read(volume, path), { message: /is not within volume path/ }, path);
  await t.rejects(read(volume, 'loop'), { code: 'ELOOP' });
  fs.symlinkSync(volume, `${host}/root`);
  t.equal(await read(`${host}/root`, 'absolute'), 'pod', 'the root itself may be a link');
});

t.test('whatever the links, a read returns what the kernel would find within the volume, or fails', async (t) => {
  const { volume } = layOut(t);
  const path = fc.array(fc.constantFrom('..', 'a', 'b', 'd', 'f', 'host'), { minLength: 1, maxLength: 3 });
  await fc.assert(
    fc.property(path, path, fc.constantFrom('a', 'a/f', 'd/b', 'd/b/f'), async (a, b, wanted) => {
      for (const [name, target] of Object.entries({ a, 'd/b': b })) {
        fs.rmSync(join(volume, name), { force: true });
        fs.symlinkSync(target.join('/'), join(volume, name));
      }
      const found = await read(volume, wanted).catch(() => undefined);
      const real = await fs.promises.readFile(`${volume}/${wanted}`, 'utf8').catch(() => undefined);
      return found !== 'host' && (real !== 'pod' || found === 'pod');
    }),
    { numRuns: 40 },
  );
});

t.test('only a regular file within the limit is read', async (t) => {
  const { volume } = layOut(t);
  execFileSync('mkfifo', [`${volume}/fifo`]);
  execFileSync('truncate', ['-s', '1T', `${volume}/sparse`]);
  for (const path of ['fifo', 'd']) await t.rejects(read(volume, path), { message: /is not a regular file/ });
  await t.rejects(read(volume, 'sparse'), { code: 'EFBIG' });
  await t.rejects(readMountedFile(`${volume}/fifo`, 10), { message: /is not a regular file/ });
  t.strictSame(await readMountedFile(`${volume}/sparse`, 2), Buffer.alloc(2));
  t.equal(String(await readMountedFile(`${volume}/d/f`, 2)), 'od', 'the end of a mounted file');
  const { ino } = fs.statSync(`${volume}/sparse`);
  await writeMountedFile(`${volume}/sparse`, 'hosts', 0o644);
  t.equal(fs.readFileSync(`${volume}/sparse`, 'utf8'), 'hosts');
  t.match(fs.statSync(`${volume}/sparse`), { ino, mode: 0o100644 }, 'it is rewritten in place');
});

t.test('a subPath is made within the volume, and not behind a dangling link', async (t) => {
  const { volume, host } = layOut(t);
  for (const [name, target] of Object.entries({ in: 'd', dangling: 'none', out: host }))
    fs.symlinkSync(target, join(volume, name));
  fs.chmodSync(`${volume}/d`, 0o2770);
  t.equal(await resolveSubPath(volume, 'in/./a/b/'), `${volume}/d/a/b`);
  t.equal(fs.statSync(`${volume}/d/a/b`).mode, 0o42770);
  await t.rejects(resolveSubPath(volume, 'dangling/a'), { code: 'ENOENT' });
  await t.rejects(resolveSubPath(volume, 'd/f/a'), { code: 'ENOTDIR' });
  await t.rejects(resolveSubPath(volume, 'out/a'), { message: /is not within volume path/ });
  t.strictSame(fs.readdirSync(host), ['f']);
});

const withFsGroup = { spec: { securityContext: { fsGroup: process.getgid() } } };

t.test('fsGroup changes no file of the host when an entry becomes a link after it was looked at', async (t) => {
  for (const [swapped, target] of Object.entries({ d: '', 'd/f': 'f' }))
    await t.test(swapped, async (t) => {
      const { volume, host } = layOut(t);
      const modes = () => [host, `${host}/f`].map((path) => fs.statSync(path).mode);
      const [before, isolated] = [modes(), isolatedFiles(volume)];
      const { ino } = fs.statSync(join(volume, swapped));
      async function lstat(path: Buffer) {
        const status = await isolated.lstat(path);
        if (status.ino !== ino) return status;
        fs.renameSync(join(volume, swapped), `${volume}.moved`);
        fs.symlinkSync(join(host, target), join(volume, swapped));
        return status;
      }
      await applyFsGroup(withFsGroup, volume, false, { files: { ...isolated, lstat } });
      t.ok(fs.existsSync(`${volume}.moved`));
      t.strictSame(modes(), before);
    });
});

t.test('a large directory is listed in chunks, and a deep one is reported', async (t) => {
  const { volume } = layOut(t);
  const names = Array.from({ length: 300 }, (_, index) => `${volume}/${index}`);
  for (const name of names) fs.writeFileSync(name, '', { mode: 0o600 });
  fs.mkdirSync(`${volume}/${'d/'.repeat(260)}`, { recursive: true });
  const warnings: string[] = [];
  await applyFsGroup(withFsGroup, volume, false, { warn: (_, message) => warnings.push(message) });
  t.strictSame(new Set(names.map((name) => fs.statSync(name).mode)), new Set([0o100660]));
  t.match(warnings.join(), /to 1 of the files .*more than 256 nested directories: ".*d\/d"$/);
  t.equal(await hasEntries(isolatedFiles(volume), volume, (name) => name !== '299'), true);
  t.equal(await hasEntries(isolatedFiles(volume), volume, () => true), false);
  await removePodTree(volume);
  t.notOk(fs.existsSync(volume));
});

/** Turns `d` into a link to the host's directory and back, until it is killed or the test's process has gone. */
const swapScript = `const fs = require('node:fs');
const steps = [
  () => fs.mkdirSync('d'), () => fs.writeFileSync('d/f', 'pod', { flag: 'wx' }), () => fs.symlinkSync(process.argv[1], 'link'),
  ...Array(20).fill([['d', 'aside'], ['link', 'd'], ['d', 'link'], ['aside', 'd']]).flat().map((names) => () => fs.renameSync(...names)),
];
fs.writeSync(1, 'started');
while (process.ppid === ${process.pid}) for (const step of steps) try { step(); } catch {}`;

t.test('a container that keeps swapping a directory for a link has nothing of the host read or removed', async (t) => {
  const { volume, host } = layOut(t);
  const container = spawn(process.execPath, ['-e', swapScript, host], { cwd: volume });
  const found = new Set<string>();
  try {
    await once(container.stdout, 'data');
    for (let run = 0; run < 100; run++) found.add(await read(volume, 'd/f').catch(() => 'refused'));
    // `find` fails when it meets a swap.
    for (let run = 0; run < 20; run++) await Promise.allSettled([emptyDirectory(volume)]);
  } finally {
    container.kill('SIGKILL');
    await once(container, 'exit');
  }
  t.notOk(found.has('host'));
  t.equal(fs.readFileSync(`${host}/f`, 'utf8'), 'host');
  await emptyDirectory(volume);
  t.strictSame(fs.readdirSync(volume), []);
});
