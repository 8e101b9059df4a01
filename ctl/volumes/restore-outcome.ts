import type { RestoreBackupResponse } from '../../proto/generated/balsa/control/v1/backups.ts';
import type { VolumesClient } from '../../proto/generated/balsa/control/v1/volumes.ts';
import { escapeControls } from '../output/terminal.ts';
import { follow } from './follow.ts';
import { describe } from './restore-advice.ts';

export interface RestoreOutcome {
  readonly hasFailed: boolean;
  readonly text: string;
  /** For `--output`. */
  readonly result: object;
}

/** Waits until the restore of one claim has ended. */
export async function followRestore(
  client: VolumesClient,
  { backup, operation }: Pick<RestoreBackupResponse, 'backup' | 'operation'>,
  claim = backup!.claim,
): Promise<RestoreOutcome> {
  const { namespace } = backup!;
  const subject = `${namespace}/${claim}`;
  const result = { namespace, claim, backup, restored: operation !== undefined };
  if (operation === undefined) {
    const text = `${subject} was created, and gets ${describe(backup!)} when its first pod is scheduled`;
    return { hasFailed: false, text, result };
  }

  const { error, message } = await follow(client, operation);
  const note = message && `; ${escapeControls(message)}`;
  if (error !== '') return { hasFailed: true, text: `the restore of ${subject} failed: ${error}${note}`, result };
  return { hasFailed: false, text: `${subject} was restored from ${describe(backup!)}${note}`, result };
}
