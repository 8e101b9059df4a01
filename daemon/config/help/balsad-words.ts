import type { Command } from 'commander';
import { typoOf } from '../../lib/near-name.ts';
import { takesValueIn } from '../k3s/command-line.ts';
import { balsactlCommands } from './balsactl-commands.ts';
import { habitHint } from './habits.ts';

function hintFor(name: string, ownNames: readonly string[]): string {
  if (Object.values(balsactlCommands).some((group) => Object.hasOwn(group, name))) return `use balsactl ${name}`;
  const meant = typoOf(name, ownNames);
  return meant === undefined
    ? 'see balsad --help to run a node, and balsactl --help to manage the cluster'
    : `did you mean balsad ${meant}?`;
}

/** Answers `version` and `help`, and refuses an unknown command with a hint. Returns the words for balsad's parser. */
export function resolveBalsadWords(program: Command, words: readonly string[]): readonly string[] {
  const takesValue = takesValueIn(program);
  const isOption = (word = ''): boolean =>
    program.options.some(({ long }) => long === word.split('=')[0]) || /^(true|false)$/.test(word);
  const commandNamed = (name: string | undefined): Command | undefined =>
    program.commands.find((each) => each.name() === name);
  let at = 0;
  while (isOption(words[at])) at += takesValue(words[at]!) ? 2 : 1;
  const name = words[at];
  if (name === undefined || name.startsWith('-') || commandNamed(name) !== undefined) return words;
  if (name === 'version') return ['--version'];
  if (name === 'help') return (commandNamed(words[at + 1]) ?? program).help();
  const hint =
    habitHint(words.slice(at)) ??
    hintFor(
      name,
      program.commands.map((each) => each.name()),
    );
  // The word is printed only if it looks like a command name, because it may be a secret token whose flag the user forgot.
  const shown = /^[a-z-]{1,20}$/.test(name) ? ` '${name}'` : '';
  return program.error(`error: unknown command${shown}\nhint: ${hint}`);
}
