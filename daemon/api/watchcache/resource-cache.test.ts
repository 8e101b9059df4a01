import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import t from 'tap';
import { encodeForStore, StoredObject } from '../registry/stored-object.ts';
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

t.test('past versions take a fraction of their length, and read as they were written', async (t) => {
  setFlagsFromString('--expose-gc');
  const collect = runInNewContext('gc') as () => void;
  const heapUsed = () => {
    collect();
    return process.memoryUsage().heapUsed;
  };
  const cache = new ResourceCache(row);
  const version = (revision: number) => {
    const object = { metadata: { name: 'a' }, data: { text: `ü€${revision}`.repeat(1000) } };
    return new StoredObject(row, 'a/a', revision, encodeForStore(row, object));
  };
  const isDeletion = (revision: number) => revision % 100 === 0;
  const before = heapUsed();
  for (let revision = 1; revision <= 2000; revision++)
    cache.apply([{ key: 'a/a', revision, object: isDeletion(revision) ? undefined : version(revision) }], 0);
  t.ok(heapUsed() - before < cache.historyBytes / 3);
  const intact = cache.since(0)!.filter(({ object, revision }) => {
    const written = isDeletion(revision) ? version(revision - 1).withRevision(revision) : version(revision);
    return object.json === written.json;
  });
  t.equal(intact.length, 2000);
  t.same(cache.since(1)![0]!.previous!.object, version(1).object);
});
