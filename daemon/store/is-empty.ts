import type { Store } from './store.ts';

/** Whether this member's copy of the store holds no object of the API. */
export async function isEmptyStore(store: Store): Promise<boolean> {
  const objects = { key: Buffer.from('/registry/'), rangeEnd: Buffer.from('/registry0') };
  return (await store.range({ ...objects, limit: 1, keysOnly: true, serializable: true })).kvs.length === 0;
}
