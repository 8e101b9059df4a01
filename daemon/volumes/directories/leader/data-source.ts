// Where the first files of a new local-path volume come from.
import { unlessNotFound } from '../../../apimachinery/api-error.ts';
import type { PersistentVolumeClaim } from '../../../apimachinery/types/core-v1.ts';
import { persistentvolumeclaims, persistentvolumes } from '../../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../../client/api-client.ts';
import { backupNamedBy, type VolumeOperation } from '../../operations/rules/operation.ts';
import { newOperationId } from '../../operations/rules/operation-writes.ts';
import { isTrashId } from '../../trash/rules/trash.ts';
import { firstGeneration, type LocalPath, localPathOf } from '../rules/volume.ts';

/** The claim of the same namespace that a claim's data source names. */
export function clonedClaimOf({ spec }: PersistentVolumeClaim): string | undefined {
  const { apiGroup, kind, name } = spec.dataSourceRef ?? spec.dataSource ?? {};
  return !apiGroup && kind === 'PersistentVolumeClaim' ? name : undefined;
}

/** The volume of the claim to clone, or why it has none. */
async function originalOf(client: ApiClient, namespace: string, name: string): Promise<LocalPath | string> {
  const claim = await unlessNotFound(client.get(persistentvolumeclaims, { namespace, name }));
  if (claim === undefined) return `the claim ${name} to clone does not exist`;
  const { volumeName } = claim.spec;
  const volume = volumeName ? await unlessNotFound(client.get(persistentvolumes, { name: volumeName })) : undefined;
  // A claim's `volumeName` can name any volume, even one of another namespace, so the volume must refer back to the claim.
  if (volume === undefined || volume.spec.claimRef?.uid !== claim.metadata.uid)
    return `the claim ${name} to clone is not bound yet`;
  return localPathOf(volume) ?? `the claim ${name} to clone has no local-path volume`;
}

/**
 * Returns the restore or clone operation that fills a claim's new volume, or the `problem` that prevents it. Returns
 * neither if the claim names no backup and no claim to clone.
 */
export async function firstFillOf(
  client: ApiClient,
  claim: PersistentVolumeClaim,
  target: LocalPath,
): Promise<{ readonly operation?: VolumeOperation; readonly problem?: string }> {
  // Velero restores a claim with its annotations but without its data source, and then writes the files itself.
  // The files of an older backup, which an annotation may still name, must not be mixed in.
  if (!claim.spec.dataSourceRef && !claim.spec.dataSource) return {};

  const [backup, cloned] = [backupNamedBy(claim), clonedClaimOf(claim)];
  if (backup === undefined && cloned === undefined) return {};
  const first = {
    id: newOperationId(),
    step: 'Fill',
    target,
    generation: firstGeneration,
    orderedBy: 'dataSource',
  } as const;
  if (backup === undefined) {
    const source = await originalOf(client, claim.metadata.namespace ?? '', cloned ?? '');
    return typeof source === 'string' ? { problem: source } : { operation: { ...first, type: 'Clone', source } };
  }
  if (!/^[0-9a-f]{8,64}$/.test(backup) && !isTrashId(backup))
    return { problem: 'the name of a VolumeBackup is the ID that balsactl volume backups shows' };
  // The leader checks later that the backup belongs to this namespace.
  return { operation: { ...first, type: 'Restore', source: target, backup } };
}
