import fs from 'node:fs';
import { join, relative } from 'node:path';
import t, { type Test } from 'tap';
import { replaceFile, replaceFileAsync } from './replace-file.ts';

process.umask(0o077);
const modeOf = (path: string): number => fs.statSync(path).mode & 0o777;

/** Records what is synced, by the name that it has at that moment. `onSync` may throw in the disk's place. */
async function recordSyncs(t: Test, root: string, onSync = (_name: string): void => {}): Promise<string[]> {
  const names: string[] = [];
  const record = (descriptor: number): void => {
    const name = relative(root, fs.readlinkSync(`/proc/self/fd/${descriptor}`)) || '.';
    names.push(name);
    onSync(name);
  };
  const handle = await fs.promises.open(root);
  await handle.close();
  t.capture(fs, 'fsyncSync', record);
  t.capture(Object.getPrototypeOf(handle), 'sync', async function (this: { fd: number }) {
    record(this.fd);
  });
  return names;
}

for (const replace of [replaceFile, replaceFileAsync]) {
  t.test(`${replace.name} syncs new parents, the content before it has its name, and then the name`, async (t) => {
    const root = t.testdir();
    const file = join(root, 'a/b/file');
    const synced = await recordSyncs(t, root, (name) => name === 'a/b' && t.ok(fs.existsSync(file)));
    t.ok(await replace(file, 'é', 0o644, { directoryMode: 0o755 }));
    t.same(synced.splice(0), ['a', '.', 'a/b/file.new', 'a/b']);
    t.same([file, join(root, 'a'), join(root, 'a/b')].map(modeOf), [0o644, 0o755, 0o755]);
    t.notOk(await replace(file, 'é', 0o644));
    t.ok(await replace(file, 'é', 0o600, { sync: 'none' }));
    t.same([synced, modeOf(file)], [[], 0o600]);
    await replace(file, Buffer.from('other'), 0o600, { sync: 'content' });
    t.same(synced, ['a/b/file.new']);
  });

  t.test(`${replace.name} neither reuses nor leaves a draft`, async (t) => {
    const root = t.testdir({ other: 'kept', 'file.new': t.fixture('symlink', 'other'), directory: {} });
    const read = (name: string): string => fs.readFileSync(join(root, name), 'utf8');
    await replace(join(root, 'file'), 'old', 0o600);
    await t.rejects(async () => replace(join(root, 'directory'), 'new', 0o600), { code: 'EISDIR' });
    await recordSyncs(t, root, () => {
      throw new Error('EIO');
    });
    await t.rejects(async () => replace(join(root, 'file'), 'new', 0o600), /EIO .*file\.new/);
    t.same([fs.readdirSync(root), read('file'), read('other')], [['directory', 'file', 'other'], 'old', 'kept']);
  });
}

t.test('of concurrent writes, the last wins', async (t) => {
  const file = join(t.testdir(), 'file');
  await Promise.all(['a'.repeat(1 << 20), 'b', 'c'].map((text) => replaceFileAsync(file, text, 0o600)));
  t.equal(fs.readFileSync(file, 'utf8'), 'c');
});
