// Begins, finishes and aborts the pause of the controllers during `balsactl migrate import`.
//
// While the key `/balsa/import/record` is not in the state `imported`, no component of the leader
// runs. The transaction that begins the pause also breaks the leader's fence, so no controller
// writes from then on, however late a server's watch is.
//
// Each create of the import also writes a key below `/balsa/import/created/`. An abort deletes
// those objects directly in the store, so that no finalizer or reclaimer acts on what the old
// cluster still uses.
import { apiError } from '../apimachinery/api-error.ts';
import { keysBelow } from '../settings/store-follower.ts';
import { fenceKey } from '../store/fence-key.ts';
import { createdPrefix, holdsCluster, type ImportRecord, importKey, readImportRecord } from '../store/import-record.ts';
import type { KeyValue, RequestOp, Store } from '../store/store.ts';

const marks = keysBelow(`${createdPrefix}/`);
const removalsAtOnce = 64;

/** Gives the leader's fence a new revision, so that no write of its components succeeds any more. */
const shutOutLeader: RequestOp = {
  txn: {
    compare: [{ key: fenceKey, result: 'greater', target: { version: 0 } }],
    success: [{ put: { key: fenceKey, value: Buffer.alloc(0), ignoreValue: true } }],
    failure: [],
  },
};

const put = (record: ImportRecord): RequestOp => ({
  put: { key: importKey, value: Buffer.from(JSON.stringify(record)) },
});

/** Runs the operations that `plan` makes of the current record, unless another call has changed the record meanwhile. */
async function change(store: Store, plan: (record: ImportRecord | undefined) => RequestOp[]): Promise<void> {
  for (;;) {
    const { record, modRevision } = await readImportRecord(store);
    const success = plan(record);
    if (success.length === 0) return;
    const compare = [{ key: importKey, result: 'equal', target: { modRevision } }] as const;
    if ((await store.txn({ compare, success, failure: [] })).succeeded) return;
  }
}

/** Says why the cluster stands still, and how to go on. */
export function describeHold({ state, file, user }: ImportRecord): string {
  const paused = 'the scheduler and the controllers are paused';
  return state === 'aborting'
    ? `${paused} while the import of ${file} is being aborted; to finish that, run balsactl migrate import --abort`
    : `${paused} while ${user} imports ${file}; if that was interrupted, repeat balsactl migrate import, or give it up with balsactl migrate import --abort`;
}

/** Does nothing if this import has begun or finished. */
export function beginImport(store: Store, wanted: Pick<ImportRecord, 'id' | 'file' | 'user'>): Promise<void> {
  return change(store, (record) => {
    if (record?.id === wanted.id && record.state !== 'aborting') return [];
    if (holdsCluster(record)) throw apiError('BadRequest', `another import is unfinished: ${describeHold(record)}`);
    return [put({ format: 1, ...wanted, state: 'importing' }), shutOutLeader];
  });
}

export function finishImport(store: Store, id: string): Promise<void> {
  return change(store, (record) => {
    if (record?.id !== id || record.state === 'aborting') throw apiError('BadRequest', 'this import was aborted');
    return record.state === 'imported' ? [] : [put({ ...record, state: 'imported' }), { deleteRange: marks }];
  });
}

/** Deletes an object that the import created, but not a later object of the same name. */
async function removeCreated(store: Store, mark: KeyValue): Promise<boolean> {
  const key = mark.key.subarray(createdPrefix.length);
  const removeMark = { deleteRange: { key: mark.key } };
  const { succeeded } = await store.txn({
    compare: [{ key, result: 'equal', target: { createRevision: mark.modRevision } }],
    success: [{ deleteRange: { key } }, removeMark],
    failure: [removeMark],
  });
  return succeeded;
}

/** Removes the objects that the unfinished import has created, without finalizers or reclaiming, and returns their number. */
export async function abortImport(store: Store): Promise<number> {
  await change(store, (record) => {
    if (!holdsCluster(record)) throw apiError('BadRequest', 'no import is unfinished, so there is nothing to abort');
    return record.state === 'aborting' ? [] : [put({ ...record, state: 'aborting' })];
  });
  let removed = 0;
  for (;;) {
    const { kvs } = await store.range({ ...marks, limit: removalsAtOnce });
    // After another call has finished this abort, the marks may be those of a new import.
    if (kvs.length === 0 || (await readImportRecord(store)).record?.state !== 'aborting') break;
    removed += (await Promise.all(kvs.map((mark) => removeCreated(store, mark)))).filter(Boolean).length;
  }
  await change(store, (record) => (record?.state === 'aborting' ? [{ deleteRange: { key: importKey } }] : []));
  return removed;
}
