// Restores a backup as a user does: only by the commands that the guide and balsactl print, in their order.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import type { CommandResult } from '../../harness/commands.ts';

const guide = readFileSync(new URL('../../../docs/guide/volume-backups.md', import.meta.url), 'utf8');

/** The arguments of each restore command in a text. */
export const restoreCommandsIn = (text: string): string[][] =>
  [...text.matchAll(/balsactl (volume restore [\w .=-]+)/g)].map(([, command]) => command.trim().split(/ +/));

/** The first restore command below a heading of the guide, with `names` in place of the example's. */
export function guideCommand(heading: string, names: Readonly<Record<string, string>>): string[] {
  const [command] = restoreCommandsIn(guide.split(`# ${heading}\n`)[1] ?? '');
  for (const name of Object.keys(names))
    assert(command?.includes(name), `the guide has no command with ${name} below "${heading}"`);
  return command.map((word) => names[word] ?? word);
}

export interface User {
  /** If false, the user's script has run the guide's command with `--yes` before anybody reads what it prints. */
  readonly readsFirst: boolean;
  balsactl(args: readonly string[]): Promise<CommandResult>;
  /** Resolves when the pod has started again, as it does while a person types the next command. */
  betweenCommands(): Promise<unknown>;
}

/** Replaces a claim's files with a backup. Returns the result of the last command, or of the first that fails. */
export async function restoreAsPrinted(user: User, claim: string, backup: string): Promise<CommandResult> {
  const command = guideCommand("Replace a claim's files", { db: claim, '1a2b3c4d': backup });
  if (user.readsFirst) {
    const refusal = await user.balsactl(command);
    if (!refusal.stderr.includes('add --yes')) return refusal;
  }

  let result = await user.balsactl([...command, '--yes']);
  for (const advised of restoreCommandsIn(result.stderr)) {
    if (result.code !== 0) break;
    await user.betweenCommands();
    result = await user.balsactl([...advised, '--yes']);
  }
  return result;
}
