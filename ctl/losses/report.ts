// A loss is a sentence that names something which a command removes or replaces.

import { confirm } from '../../daemon/lib/confirm.ts';
import { errorMessage } from '../../daemon/lib/errors.ts';
import { grpcStatus, hasStatus } from '../../daemon/transport/grpc/status.ts';
import { isForbidden, isNotFound } from '../client/errors.ts';
import { isExplained } from '../command-line/exit-codes.ts';

/** Neither `undo` nor the trash brings this back, so the command asks first. */
export interface PermanentLoss {
  readonly permanent: string;
}

export type Loss = string | PermanentLoss;

export interface ConfirmFlags {
  readonly yes?: boolean;
}

export const permanent = (text: string): PermanentLoss => ({ permanent: text });

export const textOfLoss = (loss: Loss): string => (typeof loss === 'string' ? loss : loss.permanent);

const maxNames = 20;

export function nameList(names: readonly string[]): string {
  const more = names.length > maxNames ? ` and ${names.length - maxNames} more` : '';
  return `${names.slice(0, maxNames).join(', ')}${more}`;
}

/** Losses go to standard error, so that scripts can read a command's result alone. */
export function warnOfLosses(losses: readonly Loss[]): void {
  for (const loss of losses) process.stderr.write(`Warning: ${textOfLoss(loss)}\n`);
}

/** Names the losses. If one is permanent, it throws unless the user accepts that. */
export async function confirmLosses(losses: readonly Loss[], { yes }: ConfirmFlags): Promise<void> {
  warnOfLosses(losses);
  if (!yes && losses.some((loss) => typeof loss !== 'string')) await confirm('This cannot be undone. Go on?');
}

/**
 * A search that breaks down may hide a permanent loss, so it counts as one. A refused search is only reported, because a
 * user may be allowed to remove what they may not list. An unavailable server ends the command.
 */
export async function checkLosses(search: () => Promise<Loss[]>): Promise<Loss[]> {
  try {
    return await search();
  } catch (error) {
    if (isExplained(error) || hasStatus(error, grpcStatus.unavailable)) throw error;

    const text = `could not check what is lost: ${errorMessage(error)}`;
    const hasBrokenDown = hasStatus(
      error,
      grpcStatus.internal,
      grpcStatus.unknown,
      grpcStatus.deadlineExceeded,
      grpcStatus.resourceExhausted,
    );
    return [hasBrokenDown ? permanent(text) : text];
  }
}

/** Returns undefined if the object does not exist, or the user may not read it. */
export async function ifReadable<T>(read: Promise<T>): Promise<T | undefined> {
  try {
    return await read;
  } catch (error) {
    if (isNotFound(error) || isForbidden(error)) return undefined;
    throw error;
  }
}
