import type { ListSnapshotsResponse, SnapshotSchedule } from '../../proto/generated/balsa/control/v1/control.ts';
import { type Loss, nameList, permanent } from './report.ts';

/** Names the snapshots that a new schedule deletes or leaves behind. `present` is the list of one server. */
export function scheduleLosses(present: ListSnapshotsResponse, wanted: SnapshotSchedule): Loss[] {
  const { schedule, snapshots } = present;
  if (schedule === undefined || wanted.everySeconds === 0n) return [];
  if (schedule.directory !== wanted.directory)
    return [`snapshots no longer go to ${schedule.directory || 'the data directory'}; those that are there stay`];

  // The next snapshot takes one of the places.
  const newestFirst = snapshots.toSorted((a, b) => Number(b.takenUnixSeconds - a.takenUnixSeconds));
  const deleted = newestFirst.slice(wanted.keep - 1).map(({ path }) => path);
  if (snapshots.length <= wanted.keep) return [];
  return [
    permanent(
      `with --keep ${wanted.keep}, the next snapshot deletes older ones on every server; on this one: ${nameList(deleted)}`,
    ),
  ];
}
