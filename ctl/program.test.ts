import { readFileSync } from 'node:fs';
import type { Command } from 'commander';
import t from 'tap';
import { program } from './program.ts';

/** Commands whose output is not theirs: that of a container, or the script that was asked for. */
const withoutJson = ['exec', 'attach', 'completion', 'console'];

const leavesOf = (command: Command, words: readonly string[] = []): readonly (readonly [string, Command])[] =>
  command.commands.length === 0
    ? [[words.join(' '), command]]
    : command.commands.flatMap((each) => leavesOf(each, [...words, each.name()]));

const page = readFileSync(new URL('../docs/reference/balsactl.md', import.meta.url), 'utf8');

/** The table rows of a section by command. A first cell may name several, as in `member promote\|demote`. */
function rowsOf(section: string): ReadonlyMap<string, string> {
  const lines = (page.split(`\n## ${section}\n`)[1]?.split('\n## ')[0] ?? '').split('\n');
  return new Map(
    lines
      .filter((line) => line.startsWith('| `'))
      .flatMap((line) => {
        const [names = '', second = ''] = line.split(/ \|(?= )/);
        return [...names.matchAll(/`([^`]*?)([^`\s]+)`/g)].flatMap(([, before = '', verbs = '']) =>
          verbs.split('\\|').map((verb) => [`${before}${verb}`, second] as const),
        );
      }),
  );
}

const usages = rowsOf('Commands');
const outputs = rowsOf('JSON');
const commands = leavesOf(program);
/** The page describes these once for all commands. */
const isCommon = (flag: string): boolean => flag === '-n' || flag === '-o';

t.test('docs/reference/balsactl.md lists every command and no other', async (t) => {
  t.strictSame([...usages.keys()].sort(), commands.map(([name]) => name).sort());
});

// The flags of `install` are those of balsad, which have their own page.
for (const [name, command] of commands.filter(([name]) => name !== 'install'))
  t.test(`docs/reference/balsactl.md lists the flags of ${name}`, async (t) => {
    const documented = usages.get(name)?.match(/(?<![\w-])--?[a-zA-Z][\w-]*/g) ?? [];
    const flags = command.options.map(({ short, long }) => short ?? long ?? '');
    t.strictSame(documented.filter((flag) => !isCommon(flag)).sort(), flags.filter((flag) => !isCommon(flag)).sort());
  });

for (const [name, command] of commands)
  t.test(`${name} answers scripts`, async (t) => {
    const takesJson = command.options.some(({ short, long }) => short === '-o' && long === '--output');
    t.equal(takesJson, !withoutJson.includes(name), 'has -o json');
    t.equal(outputs.has(name), takesJson, 'docs/reference/balsactl.md says what it answers');
  });
