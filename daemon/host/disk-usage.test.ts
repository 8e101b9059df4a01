import { join } from 'node:path';
import t from 'tap';
import { measureDirectories, usageOf } from './disk-usage.ts';

t.test('what is missing counts as nothing, and what cannot be read is a problem', async (t) => {
  const root = t.testdir({ 'a\n1\tb': { one: '1', two: '2' }, empty: {} });
  const paths = ['a\n1\tb', 'gone', 'empty'].map((name) => join(root, name));
  const unreadable = join(root, 'x'.repeat(300));
  t.equal(await usageOf(paths, 'inodes'), 4);
  t.equal(await usageOf([]), 0);
  await t.rejects(usageOf([...paths, unreadable]), /cannot measure disk usage: .*too long/);
  const { sizes } = await measureDirectories([unreadable, ...paths], 'inodes');
  t.strictSame(
    paths.map((path) => sizes.get(path)),
    [3, undefined, 1],
  );
});
