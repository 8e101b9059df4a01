import t from 'tap';
import { StoredObject } from '../registry/stored-object.ts';
import { resourceRows } from '../resources/table.ts';
import { maxHistoryBytes, ResourceCache } from './resource-cache.ts';

const row = resourceRows.find(({ storage }) => storage === 'configmaps')!;

t.test('the history of a large object is as long as its bytes allow', async (t) => {
  const cache = new ResourceCache(row);
  let revision = 0;
  const write = (times: number, text: string) => {
    for (let i = 0; i < times; i++)
      cache.apply([{ key: 'a/a', revision: ++revision, object: new StoredObject(row, 'a/a', revision, text) }], 0);
  };
  write(5000, 'x'.repeat(maxHistoryBytes / 64));
  t.equal(cache.since(5000 - 64)?.length, 64);
  t.equal(cache.since(5000 - 65), undefined);
  t.equal(cache.lastRevision, 5000);
  write(2000, 'x');
  t.equal(cache.since(5000)?.length, 2000, 'small ones have room again');
});

t.test("a burst's history expires without another write, and a small one stays", async (t) => {
  const filled = (text: string) => {
    const cache = new ResourceCache(row);
    for (let revision = 1; revision <= 100; revision++)
      cache.apply([{ key: 'a/a', revision, object: new StoredObject(row, 'a/a', revision, text) }], 0);
    return cache;
  };
  const [large, small] = [filled('x'.repeat(200_000)), filled('x')];
  large.expireHistory(60_000);
  t.equal(large.since(0)?.length, 100, 'fresh history stays');
  for (const cache of [large, small]) cache.expireHistory(80_000);
  t.equal(large.since(90), undefined);
  t.equal(large.since(97)?.length, 3);
  t.equal(small.since(0)?.length, 100);
});
