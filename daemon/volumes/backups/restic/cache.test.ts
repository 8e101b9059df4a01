import { mkdir, readdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import t from 'tap';
import { keepCacheAbove, withCache } from './cache.ts';
import { ResticError } from './errors.ts';

t.test('a cache that a power cut or a kill may have damaged is not used again', async (t) => {
  const dataDir = t.testdir({ 'restic-cache': { version: '' } });
  const listed = () => withCache(dataDir, (directory) => readdir(directory));
  const failing = (reason) => withCache(dataDir, () => Promise.reject(new ResticError(reason, reason)));
  t.same(await listed(), [], 'that of an earlier process');
  await withCache(dataDir, (directory) => writeFile(join(directory, 'index'), ''));
  await t.rejects(failing('Unreachable'), { reason: 'Unreachable' });
  t.same(await listed(), ['index'], 'it outlasts a success, and a failure of the repository');
  await t.rejects(failing('Failed'), { reason: 'Failed' });
  t.same(await listed(), []);
});

t.test('a cache is shared only once restic has created it', async (t) => {
  const dataDir = t.testdir();
  const given = () => withCache(dataDir, async (directory) => directory);
  await withCache(dataDir, async (directory) => {
    t.equal(await given(), undefined);
    await mkdir(join(directory, 'id'));
    await writeFile(join(directory, 'id/version'), '');
    t.equal(await given(), undefined);
    await writeFile(join(directory, 'id/version'), '1');
    t.equal(await given(), directory);
  });
});

t.test('no cache is used near an eviction threshold', async (t) => {
  const dataDir = t.testdir();
  t.teardown(() => keepCacheAbove([]));
  keepCacheAbove([{ signal: 'nodefs.available', amount: { percent: 99.99 } }]);
  t.equal(await withCache(dataDir, async (directory) => directory), undefined);
});
