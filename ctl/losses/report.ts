// A loss is a sentence that names something which a command removes or replaces.
import { status } from '@grpc/grpc-js';
import { hasCode, isNotFound, messageOf } from '../client/errors.ts';
import { isExplained } from '../command-line/exit-codes.ts';

const maxNames = 20;

export function nameList(names: readonly string[]): string {
  const more = names.length > maxNames ? ` and ${names.length - maxNames} more` : '';
  return `${names.slice(0, maxNames).join(', ')}${more}`;
}

/** Losses go to standard error, so that scripts can read a command's result alone. */
export function warnOfLosses(losses: readonly string[]): void {
  for (const loss of losses) process.stderr.write(`Warning: ${loss}\n`);
}

/**
 * A user may be allowed to remove what they may not list, so a failed search for losses is reported and does not stop
 * the command. Only a failed connection does, because the command would wait for the same failure again.
 */
export async function checkLosses(search: () => Promise<string[]>): Promise<string[]> {
  try {
    return await search();
  } catch (error) {
    if (isExplained(error)) throw error;
    return [`could not check what is lost: ${messageOf(error)}`];
  }
}

/** Returns undefined if the object does not exist, or the user may not read it. */
export async function ifReadable<T>(read: Promise<T>): Promise<T | undefined> {
  try {
    return await read;
  } catch (error) {
    if (isNotFound(error) || hasCode(error, status.PERMISSION_DENIED)) return undefined;
    throw error;
  }
}
