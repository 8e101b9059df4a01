import type { Command } from 'commander';
import type { K3sCommand } from './load.ts';
import { isK3sRole, readK3sArguments, readK3sVariables } from './settings.ts';

/** Balsa's words of a command line, and k3s's if it has any. */
export interface SplitWords {
  readonly words: readonly string[];
  readonly k3s: K3sCommand | undefined;
}

/**
 * Takes `server` or `agent` out of a command line, with the flags of k3s that follow. Flags that only Balsa has may stand anywhere.
 * `takesValue` says whether a word of Balsa's is followed by a value, as in `--role server`. `more` are further flags of
 * k3s, which come first. Throws ConfigError.
 */
export function splitK3sCommand(
  words: readonly string[],
  takesValue: (word: string) => boolean,
  more: readonly string[] = [],
): SplitWords {
  let at = 0;
  while (/^(-|true$|false$)/.test(words[at] ?? '')) at += takesValue(words[at]!) ? 2 : 1;
  const role = words[at];
  if (!isK3sRole(role)) return { words, k3s: undefined };
  const { settings, others } = readK3sArguments([...more, ...words.slice(at + 1)]);
  return { words: [...words.slice(0, at), ...others], k3s: { role, settings } };
}

/** Returns the test for a flag of these commands that is followed by its value. */
export const takesValueIn =
  (...commands: readonly Command[]) =>
  (word: string): boolean =>
    commands.some(({ options }) =>
      options.some(({ long, short, required }) => required && [long, short].includes(word)),
    );

/** Warns of variables of k3s that a start without its configuration does not read. */
export function unreadK3sVariables(environment: NodeJS.ProcessEnv): string[] {
  const names = [...readK3sVariables(environment).values()].flat().map(({ source }) => source);
  return names.length === 0 ? [] : [`${names.join(', ')}: read only with server, agent or --k3s-config`];
}
