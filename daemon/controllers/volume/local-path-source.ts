// Where the first files of a new local-path volume come from.
import { firstGeneration, type LocalPath } from '../../apimachinery/local-path.ts';
import type { Node, PersistentVolumeClaim } from '../../apimachinery/types/core-v1.ts';
import { backupNamedBy, runsVolumeJobs, type VolumeOperation } from '../../apimachinery/volume-operation.ts';
import { newOperationId } from '../../client/volume-operations.ts';

/** The operation that a claim's new volume is created with, or why there can be none. Neither for an empty volume. */
export function firstFillOf(
  claim: PersistentVolumeClaim,
  target: LocalPath,
  node: Node | undefined,
): { readonly operation?: VolumeOperation; readonly problem?: string } {
  const backup = backupNamedBy(claim);
  if (backup === undefined) return {};
  if (!/^[0-9a-f]{8,64}$/.test(backup))
    return { problem: 'the name of a VolumeBackup is the ID that balsactl volume backups shows' };
  if (node !== undefined && !runsVolumeJobs(node))
    return { problem: `the balsad of node ${target.node} is too old to fill a volume: upgrade it` };
  const first = {
    id: newOperationId(),
    step: 'Fill',
    target,
    generation: firstGeneration,
    orderedBy: 'dataSource',
  } as const;
  // The leader checks whose the backup is.
  return { operation: { ...first, type: 'Restore', source: target, backup } };
}
