import { claimNameOf } from '../../../apimachinery/attached-volume.ts';
import type { Pod } from '../../../apimachinery/types/core-v1.ts';

/** Annotation of a pod: the names of its volumes that are not backed up, separated by commas. */
export const excludesAnnotation = 'backup.velero.io/backup-volumes-excludes';

/** Returns the claims, as `namespace/name`, that every pod which uses them excludes from backups with Velero's annotation. */
export function claimsExcludedBy(pods: readonly Pod[]): Set<string> {
  const [excluded, wanted] = [new Set<string>(), new Set<string>()];
  for (const { metadata, spec } of pods) {
    const names = metadata.annotations?.[excludesAnnotation]?.split(',');
    for (const volume of spec.volumes ?? []) {
      const claim = claimNameOf(metadata.name ?? '', volume);
      if (claim !== undefined) (names?.includes(volume.name) ? excluded : wanted).add(`${metadata.namespace}/${claim}`);
    }
  }
  return excluded.difference(wanted);
}
