// The one way in which balsactl and balsad ask before they go on.
import { readFileSync } from 'node:fs';
import { createInterface } from 'node:readline';

/** The command has changed nothing. */
export class NotConfirmedError extends Error {
  override readonly name = 'NotConfirmedError';
}

/** With this, balsad tells `balsactl uninstall` that it may start the service again. */
export const notConfirmedExitCode = 3;

/** Reading the terminal would suspend a process in the background, such as one that `timeout` runs in a script. */
function isInBackground(): boolean {
  if (process.platform !== 'linux') return false;

  const stat = readFileSync('/proc/self/stat', 'utf8');
  const [, , group, , , foregroundGroup] = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  return foregroundGroup !== '-1' && group !== foregroundGroup;
}

/**
 * Throws unless a person answers yes on the terminal. Piped input is no answer, because it may be the rest of a script.
 * The refusal names `flags`, with which the caller would not have asked.
 */
export async function confirm(question: string, flags = '--yes'): Promise<void> {
  if (!process.stdin.isTTY || isInBackground())
    throw new NotConfirmedError(`there is no terminal to ask on, so nothing was changed: add ${flags} to go on`);

  const prompt = createInterface({ input: process.stdin, terminal: false });
  process.stderr.write(`${question} [y/N] `);
  const { value: answer } = await prompt[Symbol.asyncIterator]().next();
  prompt.close();
  if (answer === undefined) process.stderr.write('\n');
  if (!/^y(es)?$/i.test(answer?.trim() ?? '')) throw new NotConfirmedError('cancelled, nothing was changed');
}
