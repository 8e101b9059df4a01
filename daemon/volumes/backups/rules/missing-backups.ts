// The standing warning of a cluster that has volumes, but no backup repository.
import type { PersistentVolume, PersistentVolumeClaim, Pod } from '../../../apimachinery/types/core-v1.ts';
import type { ComponentProblem } from '../../../lib/components/component.ts';
import { localPathOf } from '../../directories/rules/volume.ts';
import { optsOutOfBackups } from './backup-opt-out.ts';
import { claimsExcludedBy } from './velero-excludes.ts';

const maxNamedClaims = 3;

/** Names the claims that the schedule would back up. Undefined if there are none. */
export function missingBackupsWarning(
  volumes: readonly PersistentVolume[],
  claims: readonly PersistentVolumeClaim[],
  pods: readonly Pod[],
): ComponentProblem | undefined {
  const local = volumes.filter((volume) => volume.status?.phase === 'Bound' && localPathOf(volume) !== undefined);
  if (local.length === 0) return undefined;

  const volumeOf = new Map(local.map((volume) => [volume.spec.claimRef?.uid, volume]));
  const excluded = claimsExcludedBy(pods);
  const names = claims.flatMap((claim) => {
    const { uid, namespace, name } = claim.metadata;
    const volume = volumeOf.get(uid);
    return volume === undefined || optsOutOfBackups(claim, volume, excluded) ? [] : `${namespace}/${name}`;
  });
  if (names.length === 0) return undefined;

  const more = names.length > maxNamedClaims ? ` and ${names.length - maxNamedClaims} more` : '';
  const listed = `${names.sort().slice(0, maxNamedClaims).join(', ')}${more}`;
  return { kind: 'NoBackups', cause: `no backup repository is set, so nothing saves the files of ${listed}` };
}
