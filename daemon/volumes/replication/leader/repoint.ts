// Lets a PersistentVolume follow its record.
import type { PersistentVolume } from '../../../apimachinery/types/core-v1.ts';
import { localPathOf, makeRequestAnnotation } from '../../directories/rules/volume.ts';
import { isInPlace, operationOf } from '../../operations/rules/operation.ts';
import { failed, finished } from '../../operations/rules/operation-writes.ts';
import { pointedAtPrimary } from '../rules/primary.ts';
import type { Replication } from '../rules/record.ts';
import { copyReportPrefix } from '../rules/report.ts';

/** Only the operation's node can then finish it, or put the old files back. */
export function mayHaveInstalledFiles(volume: PersistentVolume): boolean {
  const operation = operationOf(volume);
  if (operation === undefined || operation.isSwitch) return false;

  const { step, failedStep = 'Install' } = operation;
  return ['Install', 'Commit'].includes(step === 'Undo' && isInPlace(operation) ? failedStep : step);
}

function withoutAnnotations(volume: PersistentVolume, isDropped: (key: string) => boolean): PersistentVolume {
  const all = Object.entries(volume.metadata.annotations ?? {});
  const kept = all.filter(([key]) => !isDropped(key));
  if (kept.length === all.length) return volume;
  return { ...volume, metadata: { ...volume.metadata, annotations: Object.fromEntries(kept) } };
}

/** Returns the volume on its primary's node, or the same object if nothing is to be done now. An operation on the old node ends. */
export function repointed(volume: PersistentVolume): PersistentVolume {
  const pointed = pointedAtPrimary(volume);
  if (pointed === volume || mayHaveInstalledFiles(volume)) return volume;

  // A request for an empty directory was meant for the old node.
  const moved = withoutAnnotations(pointed, (key) => key === makeRequestAnnotation);
  const operation = operationOf(volume);
  if (operation === undefined) return moved;
  // A move to the other copy has asked for this change, and repoints the volume with its commit.
  if (operation.isSwitch && ['Install', 'Commit'].includes(operation.step)) return volume;
  const cause = `the copy on node ${localPathOf(moved)?.node} has taken over`;
  if (operation.step === 'CleanUp') return finished(moved, operation, `files may be left behind: ${cause}`);
  return finished(moved, failed(operation, operation.error ?? cause));
}

/** Drops the reports of copies that the record no longer names. Returns the same object if there are none. */
export function withoutStaleReports(volume: PersistentVolume, record: Replication | undefined): PersistentVolume {
  const named = [...(record?.copies ?? []), ...(record?.formerCopies ?? [])].map(({ id }) => copyReportPrefix + id);
  return withoutAnnotations(volume, (key) => key.startsWith(copyReportPrefix) && !named.includes(key));
}
