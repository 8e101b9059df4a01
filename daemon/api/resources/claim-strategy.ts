import { formatTime } from '../../apimachinery/time.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../../apimachinery/types/core-v1.ts';
import type { WriteContext } from './resource-descriptor.ts';
import { setOrDelete } from './status-separation.ts';

const snapshotGroup = 'snapshot.storage.k8s.io';

/**
 * Kubernetes drops a `dataSourceRef` with a namespace, and a `dataSource` that is neither a claim nor a snapshot. A new
 * claim keeps them here, and is refused if need be, because its pod would start on an empty volume. But the manifest of a
 * claim that was stored without its source must still apply.
 */
export function dropForeignDataSource({ spec }: PersistentVolumeClaim, old: PersistentVolumeClaim): void {
  if (spec.dataSourceRef?.namespace && old.spec.dataSourceRef === undefined) delete spec.dataSourceRef;
  const { dataSource, dataSourceRef } = spec;
  if (dataSource === undefined || dataSourceRef !== undefined || old.spec.dataSource !== undefined) return;
  if (!isClaimOrSnapshot(dataSource)) delete spec.dataSource;
}

function isClaimOrSnapshot({ apiGroup, kind }: { apiGroup?: string | null; kind: string }): boolean {
  return apiGroup ? apiGroup === snapshotGroup && kind === 'VolumeSnapshot' : kind === 'PersistentVolumeClaim';
}

/** `dataSource` and `dataSourceRef` say the same where both can. */
export function normalizeDataSources(claim: PersistentVolumeClaim): void {
  const { spec, metadata } = claim;
  // The claim's own namespace is the default.
  if (spec.dataSourceRef?.namespace && spec.dataSourceRef.namespace === metadata.namespace)
    delete spec.dataSourceRef.namespace;
  const { dataSource, dataSourceRef } = spec;
  if (dataSource !== undefined && dataSourceRef === undefined) {
    spec.dataSourceRef = { ...dataSource };
  } else if (dataSource === undefined && dataSourceRef !== undefined && !dataSourceRef.namespace) {
    const { apiGroup, kind, name } = dataSourceRef;
    spec.dataSource = { apiGroup: apiGroup ?? null, kind, name };
  }
}

/** The time of a new phase is now, unless the writer says another. */
export function preparePersistentVolumeStatus(
  { status = {} }: PersistentVolume,
  old: PersistentVolume,
  context: WriteContext,
): void {
  const before = old.status?.lastPhaseTransitionTime;
  if ((status.lastPhaseTransitionTime ?? before) !== before) return;
  setOrDelete(status, 'lastPhaseTransitionTime', status.phase === old.status?.phase ? before : formatTime(context.now));
}
