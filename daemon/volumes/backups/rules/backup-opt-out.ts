import { controllerOf } from '../../../apimachinery/owner-reference.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../../../apimachinery/types/core-v1.ts';

/** Label or annotation of a claim: `false` or `true`. */
const backupKey = 'balsa.io/backup';
const veleroExcludeKey = 'velero.io/exclude-from-backup';

const marked = ({ metadata }: PersistentVolume | PersistentVolumeClaim, key: string): string | undefined =>
  (metadata.annotations?.[key] ?? metadata.labels?.[key])?.toLowerCase();

/** Whether the schedule and `balsactl volume backup --all` leave a claim out. A generic ephemeral volume ends with its pod, so it has to opt in. */
export function optsOutOfBackups(
  claim: PersistentVolumeClaim,
  volume: PersistentVolume,
  excludedByPods: ReadonlySet<string>,
): boolean {
  const choice = marked(claim, backupKey);
  if (choice === 'true' || choice === 'false') return choice === 'false';
  return (
    excludedByPods.has(`${claim.metadata.namespace}/${claim.metadata.name}`) ||
    [claim, volume].some((each) => marked(each, veleroExcludeKey) === 'true') ||
    controllerOf(claim)?.kind === 'Pod'
  );
}

export const optedOutReason = 'it has opted out, or is ephemeral';

export const otherVolumeReason = `its volume was not made by the local-path provisioner: back it up with another tool, and annotate the claim with ${backupKey}=false`;
