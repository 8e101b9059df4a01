import { readFileSync } from 'node:fs';
import type { Command } from 'commander';
import t from 'tap';
import { program } from './program.ts';

/** Commands whose output is not theirs: that of a container, or the script that was asked for. */
const withoutJson = ['exec', 'attach', 'completion'];

const leavesOf = (command: Command, words: readonly string[] = []): readonly (readonly [string, Command])[] =>
  command.commands.length === 0
    ? [[words.join(' '), command]]
    : command.commands.flatMap((each) => leavesOf(each, [...words, each.name()]));

const page = readFileSync(new URL('../docs/reference/balsactl.md', import.meta.url), 'utf8');
/** The first cells of the table that says what each command answers, such as `cert list`, `top nodes\|pods`. */
const documented = (page.split('\n## JSON')[1]?.split('\n## ')[0] ?? '')
  .split('\n')
  .filter((line) => line.startsWith('| `'))
  .flatMap((line) => [...(line.split(' | ')[0] ?? '').matchAll(/`([^`]+)`/g)].map(([, text = '']) => text))
  .flatMap((text) => {
    const [, before = '', verbs = ''] = /^(.*?)(\S+)$/.exec(text) ?? [];
    return verbs.split('\\|').map((verb) => `${before}${verb}`);
  });

for (const [name, command] of leavesOf(program))
  t.test(`${name} answers scripts`, async (t) => {
    const takesJson = command.options.some(({ short, long }) => short === '-o' && long === '--output');
    t.equal(takesJson, !withoutJson.includes(name), 'has -o json');
    t.equal(documented.includes(name), takesJson, 'docs/reference/balsactl.md says what it answers');
  });
