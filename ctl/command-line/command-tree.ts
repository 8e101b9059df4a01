import type { Command, Option } from 'commander';

const lineageOf = (command: Command): Command[] => [...(command.parent ? lineageOf(command.parent) : []), command];

/** Returns the words that name a command, such as `['node', 'drain']`. */
export const pathOf = (command: Command): string[] =>
  lineageOf(command)
    .slice(1)
    .map((each) => each.name());

export const subcommandOf = (command: Command, word: string): Command | undefined =>
  command.commands.find((each) => each.name() === word || each.aliases().includes(word));

/** Returns the options of a command and of its parent commands. */
export const optionsOf = (command: Command): Option[] => lineageOf(command).flatMap(({ options }) => options);

export const withDescendants = (command: Command): Command[] => [command, ...command.commands.flatMap(withDescendants)];

export interface TypedFlag {
  readonly option: Option;
  /** The value in the same word, as in `--namespace=shop` and `-nshop`. */
  readonly attached: string | undefined;
  readonly takesNextWord: boolean;
}

/**
 * Parses `word` as a flag of `command`, of its parents or of its subcommands. Subcommands are included because a flag
 * may be typed before its subcommand. Returns undefined if the word is no such flag.
 */
export function readFlag(command: Command, word: string): TypedFlag | undefined {
  const [, flag, attached] = /^(--[^=]+)(?:=(.*))?$/s.exec(word) ?? /^(-[^-])(?:=?(.+))?$/s.exec(word) ?? [];
  if (flag === undefined) return undefined;
  const options = [...optionsOf(command), ...withDescendants(command).flatMap(({ options }) => options)];
  const option = options.find(({ short, long }) => short === flag || long === flag);
  return option && { option, attached, takesNextWord: option.required && attached === undefined };
}
