import t from 'tap';
import { holding, raiseFence } from '../api/registry/fence.ts';
import { createdPrefix, readImportRecord } from '../store/import-record.ts';
import { MemoryStore } from '../store/memory-store.ts';
import { abortImport, beginImport, finishImport } from './import-hold.ts';

const wanted = { id: 'a', file: '/root/export', user: 'admin' };
const value = Buffer.from('{}');

function startStore(t) {
  const store = new MemoryStore();
  t.teardown(() => store.stop());
  const importKey = (key) =>
    store.txn({
      compare: [],
      success: [key, createdPrefix + key].map((one) => ({ put: { key: Buffer.from(one), value } })),
      failure: [],
    });
  const keys = async () =>
    (await store.range({ key: Buffer.from('/'), rangeEnd: Buffer.from('0') })).kvs.map(({ key }) => String(key));
  return { store, importKey, keys };
}

t.test('from the hold on, a leader that has not noticed it writes nothing', async (t) => {
  const { store } = startStore(t);
  const writes = async (fence) => (await store.txn({ compare: holding(fence), success: [], failure: [] })).succeeded;
  const fence = await raiseFence(store);
  t.ok(await writes(fence));
  await beginImport(store, wanted);
  t.notOk(await writes(fence));
  await finishImport(store, 'a');
  t.ok(await writes(await raiseFence(store)), 'the same leader goes on');
});

t.test('an abort removes what the import created, but no successor of the same name', async (t) => {
  const { store, importKey, keys } = startStore(t);
  await beginImport(store, wanted);
  for (let index = 0; index < 100; index++) await importKey(`/registry/secrets/${index}`);
  const key = Buffer.from('/registry/secrets/7');
  await store.deleteRange({ key });
  await store.put({ key, value });
  t.equal(await abortImport(store), 99);
  t.same(await keys(), ['/registry/secrets/7']);
  await t.rejects(finishImport(store, 'a'), /was aborted/);
});

t.test('a finished import cannot be aborted, and does not begin again', async (t) => {
  const { store, importKey, keys } = startStore(t);
  await beginImport(store, wanted);
  await importKey('/registry/secrets/a');
  await finishImport(store, 'a');
  await finishImport(store, 'a');
  await beginImport(store, wanted);
  await t.rejects(abortImport(store), /nothing to abort/);
  t.equal((await readImportRecord(store)).record?.state, 'imported');
  t.same(await keys(), ['/balsa/import/record', '/registry/secrets/a']);
});
