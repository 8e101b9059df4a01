// A comparison marks the blocks in which the copies differ, and DRBD's next resync overwrites them with the primary's
// version. That may be the damaged one. So once copies that differ have lost each other, they stay apart until a user chooses.
import type { PersistentVolume } from '../../../apimachinery/types/core-v1.ts';
import type { Replication } from './record.ts';
import { type CopyReport, reportOf } from './report.ts';

/** Each node reports the comparisons that it made as the primary, so only the later report counts. */
export function lastComparisonOf(reports: readonly CopyReport[]): CopyReport['verified'] {
  const all = reports.flatMap(({ verified }) => verified ?? []);
  return all.sort((a, b) => Date.parse(b.at) - Date.parse(a.at))[0];
}

export function doCopiesDiffer(volume: PersistentVolume, { copies }: Replication): boolean {
  const comparison = lastComparisonOf(copies.map((copy) => reportOf(volume, copy)));
  return copies.length === 2 && (comparison?.differingBytes ?? 0) > 0;
}
