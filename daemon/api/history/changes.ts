import type { ObjectState, RecordedChange } from '../../apimachinery/balsa/history.ts';
import type { KubernetesObject } from '../../apimachinery/resource.ts';
import type { ManagedFieldsEntry } from '../../apimachinery/types/meta-v1.ts';
import { type Entry, timeOf } from './entry.ts';

const identityOf = ({ manager, operation, subresource, time }: ManagedFieldsEntry): string =>
  JSON.stringify([manager, operation, subresource, time]);

/** The manager of a write that its server left no record of, if exactly one entry of `managedFields` has a new time. */
function stampedManager(before: KubernetesObject | undefined, after: KubernetesObject | undefined): string | undefined {
  if (before === undefined) return undefined;
  const old = new Set(before.metadata?.managedFields?.map(identityOf));
  const stamped = (after?.metadata?.managedFields ?? []).filter((entry) => !old.has(identityOf(entry)));
  return stamped.length === 1 ? stamped[0]!.manager : undefined;
}

export interface DecodedEntry {
  readonly entry: Entry;
  readonly state: ObjectState;
}

function missedBetween(before: Entry | undefined, { version }: Entry): number {
  return before === undefined || version === 0 ? 0 : Math.max(0, version - before.version - 1);
}

/** Describes the step from one entry of a key to the next. */
export function changeOf(before: DecodedEntry | undefined, { entry, state }: DecodedEntry): RecordedChange {
  const type = entry.version === 0 ? 'Deleted' : entry.version === 1 ? 'Created' : 'Modified';
  const time = timeOf(entry);
  const missed = missedBetween(before?.entry, entry);
  const old = type === 'Created' ? {} : missed === 0 ? before?.state.object : undefined;
  return {
    ...state,
    type,
    time: time === undefined ? undefined : new Date(time).toISOString(),
    isTimeExact: entry.write !== undefined,
    manager: entry.write?.manager || stampedManager(old, state.object),
    user: entry.write?.user,
    missed: missed === 0 ? undefined : missed,
  };
}
