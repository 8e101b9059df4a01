// How volume operations treat the record of a replicated volume. An operation reads the primary
// copy, and always makes one plain image.
//
// - Each write up to the commit checks that the source is still the primary, and from `Stop` on
//   that no other primary is requested. Otherwise the operation fails. Pods on the new primary wait
//   for its `Undo` only if `Install` had begun, and `use-copy` ends that wait.
// - `Commit` starts the record anew, with the image as its `Seed`. The volume has one copy until
//   the second is synced.
// - The old copies become former copies. `CleanUp` orders their deletion once the target has
//   checked the new files. A recovery keeps them.
//
// A restore or reset of the store leaves no copy current, and so does creating the PersistentVolume
// from a manifest. If an operation has replaced the copies since, the record does not name the
// present ones. `balsactl volume use-copy --unlisted` then makes one of those the `Seed`.
import { createHash } from 'node:crypto';
import type { PersistentVolume } from '../../../apimachinery/types/core-v1.ts';
import type { VolumeOperation } from '../../operations/rules/operation.ts';
import { ruleOf } from '../../operations/rules/step-table.ts';
import {
  copyOn,
  type FormerCopy,
  isReplicated,
  type Replication,
  replicationOf,
  seededAt,
  withReplication,
} from './record.ts';
import { copyReportPrefix } from './report.ts';
import { afterStoreRestore } from './transitions.ts';

/** Returns the volume with the record that the operation's commit gives it. Every server computes the same result. */
export function withRecordAfter(volume: PersistentVolume, operation: VolumeOperation): PersistentVolume {
  const { target, replicas = isReplicated(volume) ? 2 : 1 } = operation;
  if (replicas === 1 && !isReplicated(volume)) return volume;

  const { copies = [], formerCopies = [] } = replicationOf(volume) ?? {};
  // A new volume has had no files. The copies that a recovery gives up may be newer than the backup, so they stay.
  const oldCopies = operation.volumeUid === undefined ? [] : copies;
  const replacedBy = operation.isRecovery ? undefined : operation.id;
  const replaced = oldCopies.map(({ id, node, path }): FormerCopy => ({ id, node, path, fate: 'Keep', replacedBy }));

  const hash = createHash('sha256').update([target.volume, operation.id, operation.generation].join('/'));
  const seeded = seededAt({ id: hash.digest('hex').slice(0, 8), node: target.node, path: target.path });
  const record = { ...seeded, formerCopies: [...formerCopies, ...replaced] };
  return withReplication(volume, replicas === 1 ? { ...record, copies: [] } : record);
}

/**
 * Orders the deletion of the copies that an operation has replaced. Undefined if there are none. After a restore, the
 * former primary goes into the trash.
 */
export function withReplacedCopiesDeleted(
  volume: PersistentVolume,
  { id: operationId, type, source }: Pick<VolumeOperation, 'id' | 'type' | 'source'>,
): PersistentVolume | undefined {
  const record = replicationOf(volume);
  if (!record?.formerCopies?.some(({ replacedBy }) => replacedBy === operationId)) return undefined;

  const formerCopies = record.formerCopies.map((copy): FormerCopy => {
    if (copy.replacedBy !== operationId) return copy;
    return { ...copy, fate: 'Delete', ...(type === 'Restore' && copy.node === source.node && { trashAs: 'Primary' }) };
  });
  return withReplication(volume, { ...record, formerCopies });
}

/** Returns the volume as a restore or reset of the store leaves it, or the same object if it has no record. */
export function withDistrustedRecord(volume: PersistentVolume): PersistentVolume {
  const remembered = replicationOf(volume);
  if (remembered === undefined) return volume;

  const record = afterStoreRestore(remembered);
  // These orders were given for the copies that the disks had then.
  const copies = record.copies.map((copy) => ({ ...copy, takesUnlisted: undefined }));
  const formerCopies = record.formerCopies?.map((copy) => ({ ...copy, replacedBy: undefined }));
  const withoutReports = Object.entries(volume.metadata.annotations ?? {}).filter(
    ([key]) => !key.startsWith(copyReportPrefix),
  );
  const metadata = { ...volume.metadata, annotations: Object.fromEntries(withoutReports) };
  return withReplication({ ...volume, metadata }, { ...record, copies, formerCopies });
}

/** Says why the primary's files may lack acknowledged writes, so that they must not replace both copies. */
export function whyPrimaryIsNotCurrent(record: Replication): string | undefined {
  const state = copyOn(record, record.primary)?.state;
  const doubted = record.copies.find((copy) => copy.state === 'Disputed');
  if (doubted === undefined && (state === undefined || state === 'Current' || state === 'Seed')) return undefined;
  return `its copy on node ${doubted?.node ?? record.primary} is ${doubted?.state ?? state}: see balsactl volume list`;
}

/** Says why an operation must fail: it began on a copy that is no longer the primary, or is about to stop being it. */
export function whySourceIsNotPrimary(volume: PersistentVolume, operation: VolumeOperation): string | undefined {
  const { type, step, source, target, group = [target.volume] } = operation;
  const record = replicationOf(volume);
  if (!record?.copies.length || operation.volumeUid === undefined || operation.isSwitch) return undefined;
  if (type === 'Discard' || ruleOf(operation).onFailure === 'End') return undefined;
  // The first volume of a group decides for all. No pod has written to the others since they were checked in `Install`.
  if (step === 'Commit' && group[0] !== target.volume) return undefined;

  if (record.primary !== source.node) return `the volume has changed to its copy on node ${record.primary} meanwhile`;
  if (operation.isRecovery || ['BackUp', 'Fill', 'Filled'].includes(step)) return undefined;
  if (record.request !== undefined) return `the volume is changing to its copy on node ${record.request.to}`;
  // A restore reads no copy. `Commit` must go on after a restore of the store, which leaves every copy unconfirmed.
  return type === 'Restore' || step === 'Commit' ? undefined : whyPrimaryIsNotCurrent(record);
}

/** Says why the copy on `node` cannot become the primary now. */
export function whyNoSwitchTo(record: Replication, node: string): string | undefined {
  const state = copyOn(record, node)?.state ?? 'gone';
  if (state !== 'Current')
    return `its copy on node ${node} is ${state}: wait until balsactl volume list shows it as Current`;
  return whyPrimaryIsNotCurrent(record);
}
