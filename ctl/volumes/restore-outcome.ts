import type { RestoreBackupResponse } from '../../proto/generated/balsa/control/v1/backups.ts';
import type { VolumesClient } from '../client/services.ts';
import { escapeControls } from '../output/terminal.ts';
import { follow } from './follow.ts';
import { describe } from './restore-advice.ts';

export interface RestoreOutcome {
  readonly hasFailed: boolean;
  readonly text: string;
  /** For `--output`. */
  readonly result: object;
}

/** Brings the claims of a reviewed restore to the node whose trash has their files. */
export async function moveToTrashNode(
  client: VolumesClient,
  review: RestoreBackupResponse,
  force = false,
): Promise<void> {
  if (review.claimsToMove.length === 0) return;

  const { namespace, node } = review.backup!;
  const claims = review.claimsToMove.map((claim) => ({ namespace, claim }));
  const { operations } = await client.move({ claims, node, force, dryRun: false });
  for (const operation of operations) {
    const { claim, error } = await follow(client, operation);
    if (error !== '')
      throw new Error(`${namespace}/${claim} cannot move to ${node}, whose trash has the files: ${error}`);
  }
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
