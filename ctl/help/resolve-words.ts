// Finds the command in a command line, so that flags may come before the command, and an unknown command gets a hint.
import type { Command } from 'commander';
import { habitHint } from '../../daemon/config/help/habits.ts';
import { nearestName } from '../../daemon/lib/near-name.ts';
import { pathOf, readFlag, subcommandOf } from '../command-line/command-tree.ts';

interface Located {
  readonly command: Command;
  /** The flags, with their values, that were typed before the last word of the command's name. The word `help` becomes `--help`. */
  readonly flags: readonly string[];
  readonly rest: readonly string[];
}

function locate(command: Command, words: readonly string[], flags: readonly string[] = []): Located {
  const [word, ...rest] = words;
  if (word === undefined || command.commands.length === 0) return { command, flags, rest: words };
  if (word === 'help') return locate(command, rest, [...flags, '--help']);
  const subcommand = subcommandOf(command, word);
  if (subcommand !== undefined) return locate(subcommand, rest, flags);
  const flag = readFlag(command, word);
  if (flag === undefined) return { command, flags, rest: words };
  const length = flag.takesNextWord ? 2 : 1;
  return locate(command, words.slice(length), [...flags, ...words.slice(0, length)]);
}

function unknownCommandHint(group: Command, word: string): string {
  const names = group.commands.map((each) => each.name());
  const start = ['balsactl', ...pathOf(group)].join(' ');
  const meant = nearestName(word, names);
  if (meant !== undefined) return `did you mean ${start} ${meant}?`;
  return group.parent ? `use ${start} ${names.join('|')}` : 'balsactl --help lists the commands';
}

function usageHint(command: Command, words: readonly string[]): string {
  const name = ['balsactl', ...pathOf(command)].join(' ');
  const lacksNamespace = words.some((word) => /^(-n|--namespace)(=|$)/.test(word)) && !readFlag(command, '-n');
  if (!lacksNamespace) return `${name} --help has examples`;
  return name === 'balsactl status'
    ? 'for one namespace, use balsactl why -n <namespace>'
    : `${name} is not about a namespace: leave out -n`;
}

/** Returns the words for the parser, with the command first. Throws CommanderError, after a hint, if there is no such command. */
export function resolveWords(program: Command, words: readonly string[]): readonly string[] {
  const { command, flags, rest } = locate(program, words);
  const [next] = rest;
  if (command.commands.length === 0 || next === undefined || next.startsWith('-')) {
    command.showHelpAfterError(`hint: ${usageHint(command, words)}`);
    return [...pathOf(command), ...flags, ...rest];
  }
  const asksFormat = words.some((word) => /^(-o|--output)/.test(word));
  if (command === program && next === 'version' && !asksFormat) return ['--version'];
  const hint = habitHint([...pathOf(command), ...rest]) ?? unknownCommandHint(command, next);
  return command.showHelpAfterError(`hint: ${hint}`).error(`error: unknown command '${next}'`);
}
