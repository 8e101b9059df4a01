// The store's record of `balsactl migrate import`. See k3s/import-hold.ts.
import type { Store } from './store.ts';

export const importKey = Buffer.from('/balsa/import/record');
/** Followed by the key of each object that an unfinished import has created. */
export const createdPrefix = '/balsa/import/created';

export interface ImportRecord {
  readonly format: 1;
  /** Identifies the export. */
  readonly id: string;
  readonly state: 'importing' | 'aborting' | 'imported';
  /** The export's path where balsactl ran. */
  readonly file: string;
  readonly user: string;
}

/** `modRevision` is 0 without a record. */
export async function readImportRecord(
  store: Store,
): Promise<{ record: ImportRecord | undefined; modRevision: number }> {
  const [stored] = (await store.range({ key: importKey })).kvs;
  return { record: stored && JSON.parse(stored.value.toString()), modRevision: stored?.modRevision ?? 0 };
}

/** Whether the leader's components must not run. */
export const holdsCluster = (record: ImportRecord | undefined): record is ImportRecord =>
  record !== undefined && record.state !== 'imported';
