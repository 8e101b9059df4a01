import type { NativeStore } from '../embedded/native.ts';

/** The replicated records: named, and encoded, as etcd does in the buckets of its own (`etcd-backend.ts`). */
export const enabledKey = 'auth/authEnabled';
export const revisionKey = 'auth/authRevision';
export const userPrefix = 'authUsers/';
export const rolePrefix = 'authRoles/';

/** The state in the earlier form, which `migrations/etcd-users.ts` carries over. */
const earlierStateKey = 'auth/state';

export type Records = Pick<NativeStore, 'getMeta' | 'scanMeta'>;

export interface EarlierState {
  readonly enabled: boolean;
  readonly revision: number;
}

export function earlierState(records: Records): EarlierState | undefined {
  const bytes = records.getMeta(earlierStateKey);
  return bytes && (JSON.parse(bytes.toString()) as EarlierState);
}

/** Whether authentication was on when an earlier version last ran: until its records are carried over, nobody may do anything. */
export function wasEnabled(records: Records): boolean {
  return earlierState(records)?.enabled === true;
}
