import type { HistoryRange, ObjectState, RecordedChange } from '../../daemon/apimachinery/balsa/history.ts';
import { type GetText, historyPages, type PageOptions } from './pages.ts';
import { formatLocalTime, type Moment } from './times.ts';

export interface StateAt {
  /** Absent: the object did not exist, as far as the history tells. Without `object` and `unreadable`: it was deleted. */
  readonly state?: ObjectState | undefined;
  /** For a deleted object: the revision of its last state. */
  readonly lastRevision?: number | undefined;
  readonly range: HistoryRange;
  readonly warnings: readonly string[];
}

/** Says why the state before `next` may not be the one that was asked for. */
function doubtsAbout(next: RecordedChange | undefined, moment: Moment): string[] {
  if (next === undefined) return [];
  if (next.missed !== undefined)
    return [`${next.missed} of the changes before revision ${next.revision} are not recorded, and may be missing here`];
  const isPlaced = 'revision' in moment ? next.time !== undefined : next.isTimeExact;
  return isPlaced ? [] : [`the next change, revision ${next.revision}, has no exact time and may have come earlier`];
}

/** Returns an object as it was. Throws if the history does not reach back to that moment. */
export async function stateAt(get: GetText, path: string, moment: Moment, options: PageOptions = {}): Promise<StateAt> {
  let next: RecordedChange | undefined;
  let time: number | undefined;
  for await (const page of historyPages(get, path, options)) {
    const { changes, previous, since } = page;
    time ??= 'agoMs' in moment ? Date.parse(page.now) - moment.agoMs : 'time' in moment ? moment.time : undefined;
    const isMade = (change: RecordedChange): boolean =>
      'revision' in moment ? change.revision <= moment.revision : Date.parse(change.time ?? '') <= time!;
    const index = changes.map(isMade).lastIndexOf(true);
    next = changes[index + 1] ?? next;
    if (index === -1 && page.more) continue;
    const isTooOld =
      'revision' in moment ? previous !== undefined && previous.revision > moment.revision : time! < Date.parse(since);
    if (index === -1 && isTooOld)
      throw new Error(`the history reaches back only to ${formatLocalTime(since)}: see balsad's --history-retention`);
    return {
      state: changes[index] ?? previous,
      lastRevision: (changes[index - 1] ?? previous)?.revision,
      range: page,
      warnings: [...page.warnings, ...doubtsAbout(next, moment)],
    };
  }
  throw new Error('the server announced older changes and sent none');
}
