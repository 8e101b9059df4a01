import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { kebab, type OptionRow, optionRows } from '../../daemon/config/options.ts';
import { configurationPage, pagePath } from '../../scripts/generate-configuration-docs.ts';

const page = readFileSync(pagePath, 'utf8');
const rows: readonly OptionRow[] = optionRows;
const matches = (text: string, pattern: RegExp): string[] => [...text.matchAll(pattern)].map(([, found = '']) => found);

t.test('configuration.md is current', async (t) => {
  t.equal(page, configurationPage(), 'if it is stale, run: node --import=tsx scripts/generate-configuration-docs.ts');
});

t.test('configuration.md has a row for each flag and command of balsad --help-all, and no other', async (t) => {
  const balsad = join(import.meta.dirname, '../../dist/balsad.js');
  const help = execFileSync(process.execPath, [balsad, '--help-all'], { encoding: 'utf8' });
  t.strictSame(matches(page, /^\| `(--[\w-]+)`/gm).sort(), matches(help, /^ {2}(?:-\w, )?(--[\w-]+)/gm).sort());
  t.strictSame(
    matches(page, /^\| `balsad (\w[\w-]*)/gm),
    matches(help.split('\nCommands:')[1] ?? '', /^ {2}(\w[\w-]*)/gm),
  );
});

t.test('ports.md has each port option with its default', async (t) => {
  const lines = readFileSync(new URL('../../docs/reference/ports.md', import.meta.url), 'utf8').split('\n');
  for (const { name, fallback } of rows.filter(({ kind }) => kind === 'port' || kind === 'port-range'))
    t.ok(
      lines.some((line) => line.startsWith(`| ${fallback} |`) && line.includes(`\`--${kebab(name)}\``)),
      name,
    );
});
