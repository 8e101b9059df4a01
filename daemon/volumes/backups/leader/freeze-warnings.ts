// The warnings after a live copy and after a long freeze, with the command that prevents both.

import { inWholeGibibytes } from '../../operations/rules/conversion.ts';
import type { BackupResult } from '../restic/job-messages.ts';
import { consistencyAnnotation, longFreezeMs } from '../rules/backup-consistency.ts';

type Result = Pick<BackupResult, 'frozenMs' | 'remedy'>;

interface ClaimName {
  readonly namespace: string;
  readonly name: string | undefined;
}

/** Returns a sentence to append, or nothing. The node chooses the remedy, but none of the command's text. */
function adviceFor({ remedy }: Result, { namespace, name }: ClaimName): string {
  const goal = '. For consistent backups with a short freeze';
  if (remedy?.action === 'Convert')
    return `${goal}, make the volume file-backed, which restarts its pods once and enforces its size: balsactl volume convert ${name} -n ${namespace}`;
  if (remedy?.action !== 'Grow') return '';

  const patch = JSON.stringify({ spec: { resources: { requests: { storage: inWholeGibibytes(remedy.bytes) } } } });
  return `${goal}, the volume needs more free space: kubectl patch pvc ${name} -n ${namespace} -p '${patch}'`;
}

export const liveCopyWarning = (result: Result, claim: ClaimName): string =>
  `a database may be damaged in it, because its files were copied at different times. To stop the pods for backups, annotate the claim with ${consistencyAnnotation}=Stopped; to accept such copies, with ${consistencyAnnotation}=Live${adviceFor(result, claim)}`;

export function longFreezeWarning(result: Result, claim: ClaimName): string | undefined {
  const frozenMs = Number(result.frozenMs) || 0;
  if (frozenMs <= longFreezeMs) return undefined;
  return `its pods were frozen for ${(frozenMs / 1000).toFixed(1)} s${adviceFor(result, claim)}`;
}
