import t from 'tap';
import { MemoryStore } from './memory-store.ts';
import type { RequestOp } from './store.ts';
import { storeContract } from './testing/store-contract.ts';

await storeContract(t, async () => {
  const store = new MemoryStore();
  return { store, stop: () => store.stop() };
});

t.test('a transaction cannot put a key that an open-ended or nested deletion covers', async (t) => {
  const txn = (...success: RequestOp[]) => ({ compare: [], success, failure: [] });
  const key = Buffer.from('a');
  const put = { put: { key, value: key } };
  const openEnded = txn(put, { deleteRange: { key, rangeEnd: Buffer.from([0]) } });
  const nested = txn({ txn: txn(put) }, { txn: txn({ deleteRange: { key } }) });
  for (const request of [openEnded, nested]) await t.rejects(new MemoryStore().txn(request), { code: 'duplicate_key' });
});
