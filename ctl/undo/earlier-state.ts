// Chooses the state that an undo goes back to.
import type { HistoryRange, ObjectState, RecordedChange } from '../../daemon/apimachinery/balsa/history.ts';
import { formatRange } from '../history/format.ts';
import { historyPages } from '../history/pages.ts';
import { stateAt } from '../history/state-at.ts';
import type { Moment } from '../history/times.ts';
import type { ApiObject, Subject, UndoApi } from './api.ts';
import { changesTo } from './cluster-fields.ts';

/** The history has no state to go back to. */
export class NoEarlierStateError extends Error {
  override readonly name = 'NoEarlierStateError';
}

export type FixedMoment = Exclude<Moment, { agoMs: number }>;

export interface EarlierState {
  readonly object: ApiObject;
  readonly revision: number;
  /** A moment at which the object was in this state. */
  readonly moment: FixedMoment;
  /** The change that is taken back, if no moment was named. */
  readonly undoes?: RecordedChange | undefined;
  /** Set if the object with this UID was deleted since: the revision, and its last state. */
  readonly deletion?: { readonly revision: number; readonly last: ApiObject } | undefined;
  readonly warnings: readonly string[];
}

const whole = { showSecrets: true, showManagedFields: true };

function objectOf({ name }: Subject, { object, unreadable, revision }: ObjectState): ApiObject | undefined {
  if (unreadable !== undefined) throw new Error(`revision ${revision} of ${name} is unreadable: ${unreadable}`);
  return object as ApiObject | undefined;
}

/** Returns the newest state that `isWanted` accepts, of those in which the object's deletion had not begun. `next` is the state after it. */
export async function findState(
  api: UndoApi,
  subject: Subject,
  upTo: number,
  isWanted: (object: ApiObject, next: unknown) => boolean,
): Promise<{ found?: EarlierState; range: HistoryRange }> {
  let next: RecordedChange | undefined;
  let deletion: EarlierState['deletion'];
  let range: HistoryRange | undefined;
  for await (const page of historyPages(api.text, subject.path, whole)) {
    range = page;
    const states: ObjectState[] = [...(page.more || !page.previous ? [] : [page.previous]), ...page.changes];
    for (const state of states.reverse()) {
      const { revision } = state;
      if (next?.type === 'Deleted')
        deletion = state.object && { revision: next.revision, last: state.object as ApiObject };
      const object = revision <= upTo ? objectOf(subject, state) : undefined;
      if (object !== undefined && object.metadata.deletionTimestamp === undefined && isWanted(object, next?.object)) {
        const moment = { revision: next === undefined ? revision : next.revision - 1 };
        return { found: { object, revision, moment, undoes: next, deletion, warnings: page.warnings }, range };
      }
      next = state as RecordedChange;
    }
  }
  return { range: range! };
}

/** Returns the state before the last deletion, or before the last change of a field that the cluster does not set. */
export async function stateBeforeLastChange(
  api: UndoApi,
  subject: Subject,
  present: ApiObject | undefined,
): Promise<EarlierState> {
  const { found, range } = await findState(
    api,
    subject,
    Number(present?.metadata.resourceVersion ?? Number.POSITIVE_INFINITY),
    (old) =>
      present === undefined || old.metadata.uid !== present.metadata.uid || changesTo(subject, old, present).length > 0,
  );
  if (found?.undoes === undefined) {
    const what = `${present === undefined ? 'does not exist, and ' : ''}has no earlier state that you may read`;
    throw new NoEarlierStateError(`${subject.name} ${what} in the history ${formatRange(range)}`);
  }
  const { object, ...change } = found.undoes;
  const missed =
    change.missed === undefined ? [] : [`this also takes back ${change.missed} changes that no server recorded`];
  const type = object?.metadata?.deletionTimestamp === undefined ? change.type : 'Deleted';
  return { ...found, undoes: { ...change, type }, warnings: [...found.warnings, ...missed] };
}

/** Returns the state at a moment. If the object was terminating then, `isTerminating` is set and the state is the one before. */
export async function stateAtMoment(
  api: UndoApi,
  subject: Subject,
  to: Moment,
): Promise<EarlierState & { readonly isTerminating: boolean }> {
  const { state, lastRevision, range, warnings } = await stateAt(api.text, subject.path, to);
  const then = state && objectOf(subject, state);
  if (state === undefined || then === undefined) {
    const hint =
      state && lastRevision
        ? `; --to ${lastRevision} restores its last state before that`
        : `; balsactl history ${subject.target} lists its revisions`;
    throw new NoEarlierStateError(
      `${subject.name} did not exist then, as far as the history ${formatRange(range)} tells, and undo deletes nothing${hint}`,
    );
  }
  const { found } = await findState(api, subject, state.revision, () => true);
  if (found === undefined)
    throw new NoEarlierStateError(`the deletion of ${subject.name} began before the history ${formatRange(range)}`);
  const isTerminating = then.metadata.deletionTimestamp !== undefined;
  const asked = 'agoMs' in to ? { time: Date.parse(range.now) - to.agoMs } : to;
  return { ...found, moment: isTerminating ? found.moment : asked, undoes: undefined, warnings, isTerminating };
}
