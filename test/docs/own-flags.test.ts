// A message that offers a flag without naming a command means the command that prints it, which must have that flag.
import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { Command } from 'commander';
import t from 'tap';
import { withDescendants } from '../../ctl/command-line/command-tree.ts';
import { program } from '../../ctl/program.ts';
import { projectFiles, root } from './pages.ts';

const files = projectFiles('ctl').filter((file) => file.endsWith('.ts') && !/\.test\.|\/testing\//.test(file));
const sources = new Map(files.map((file) => [file, readFileSync(join(root, file), 'utf8')]));
const flagsOf = ({ options }: Command): string[] => options.flatMap(({ long }) => long ?? []);

function offeredFlags(source: string): string[] {
  const offer = /(?<=\b(?:use|add|give|pass|with|without|try) )--[\w-]*\w/g;
  const isMessage = (line: string): boolean => !/^\s*(\/[/*]|\*)/.test(line);
  // A line that names a program or a server offers their flags, and commands.test.ts checks it.
  const isOfOther = (line: string): boolean => /balsactl \w|balsad|kubectl|k3s|docker|servers? with/.test(line);
  return source.split('\n').flatMap((line) => (isMessage(line) && !isOfOther(line) && line.match(offer)) || []);
}

/** Returns `file` and all files of balsactl that it loads. */
function withImports(file: string): Set<string> {
  const found = new Set([file]);
  for (const each of found)
    for (const [, path = ''] of sources.get(each)?.matchAll(/(?:from |import\()'(\.[^']+)'/g) ?? [])
      found.add(join(dirname(each), path));
  return found;
}

t.test('the code that all commands share offers only the flags that all have', async (t) => {
  t.strictSame(offeredFlags("hint: 'repeat with --force to take it over'"), ['--force']);
  const shared = files.filter((file) => /^ctl\/(command-line|client|output)\//.test(file));
  const foreign = shared.flatMap((file) =>
    offeredFlags(sources.get(file)!)
      .filter((flag) => !flagsOf(program).includes(flag))
      .map((flag) => `${file}: ${flag}`),
  );
  t.strictSame(foreign, []);
});

t.test('any other file offers only the flags of the commands that load it', async (t) => {
  const allowed = new Set<string>();
  for (const file of files.filter((name) => name.startsWith('ctl/commands/'))) {
    const defined = [...sources.get(file)!.matchAll(/program\s*\.command\('([\w-]+)|verb: '(\w+)'/g)];
    const own = program.commands.filter((command) => defined.some((names) => names.includes(command.name())));
    const flags = [program, ...own.flatMap(withDescendants)].flatMap(flagsOf);
    for (const loaded of withImports(file)) for (const flag of flags) allowed.add(`${loaded}: ${flag}`);
  }
  // The subject of these checks is balsad's configuration, and the kubectl table has a row for each command.
  const checked = files.filter((file) => !/^ctl\/(doctor|migrate\/check|commands\/kubectl-table)/.test(file));
  const offers = checked.flatMap((file) => offeredFlags(sources.get(file)!).map((flag) => `${file}: ${flag}`));
  t.strictSame(
    offers.filter((offer) => !allowed.has(offer)),
    [],
  );
});
