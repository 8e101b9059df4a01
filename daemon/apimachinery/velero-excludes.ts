import type { Pod } from './types/core-v1.ts';

/** Annotation of a pod: the names of its volumes that are not backed up, separated by commas. */
export const excludesAnnotation = 'backup.velero.io/backup-volumes-excludes';

/** Whether the pod has a volume with that claim of its namespace, and Velero's annotation excludes each such volume. */
export function excludesClaim({ metadata, spec }: Pod, claim: string): boolean {
  const excluded = metadata.annotations?.[excludesAnnotation]?.split(',') ?? [];
  const volumes = (spec.volumes ?? []).filter(({ name, persistentVolumeClaim, ephemeral }) =>
    ephemeral === undefined ? persistentVolumeClaim?.claimName === claim : `${metadata.name}-${name}` === claim,
  );
  return volumes.length > 0 && volumes.every(({ name }) => excluded.includes(name));
}
