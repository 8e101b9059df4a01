// Holds the table of advisories against the tests that it names, and the manual against the table.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { projectRoot } from '../../scripts/lib/project-files.ts';
import type { Advisory } from '../advisories/advisory.ts';
import { advisories } from '../advisories/table.ts';

const read = (path: string): string => readFileSync(join(projectRoot, path), 'utf8');
const all = Object.values(advisories).flat();
const page = read('docs/reference/advisories.md');

t.test('every advisory has one row', async (t) => {
  const ids = all.map(({ id }) => id);
  const isWellFormed = (id: string): boolean => /^(CVE-\d{4}-\d{4,}|GHSA(-\w{4}){3})$/.test(id);
  t.strictSame(
    ids.filter((id, index) => ids.indexOf(id) !== index || !isWellFormed(id)),
    [],
  );
});

t.test('every test that the table names exists', async (t) => {
  // `check` makes a test from a title and rows.
  const titlesIn = (file: string) =>
    [...read(file).matchAll(/(?:\bt\.test|^check)\(\s*(['"])(.*?)\1,/gm)].map((match) => match[2]);
  t.strictSame(
    all.filter((row) => 'test' in row && !titlesIn(row.test[0]).includes(row.test[1])),
    [],
  );
});

t.test('the manual gives the counts', async (t) => {
  const line = (name: string, rows: readonly Advisory[]): string => {
    const count = (wanted: Advisory['outcome']): number => rows.filter(({ outcome }) => outcome === wanted).length;
    return `| ${[name, rows.length, count('guarded'), count('open'), count('inapplicable')].join(' | ')} |`;
  };
  t.strictSame(page.match(/^\| [^|]+( \| \d+){4} \|$/gm), [
    ...Object.entries(advisories).map(([project, rows]) => line(project, rows)),
    line('all', all),
  ]);
});

t.test('the manual names those that are open, and no others as open', async (t) => {
  const section = page.split(/^## /m).find((text) => text.startsWith('Open by default'));
  t.strictSame(
    new Set(section?.match(/(CVE|GHSA)(-\w+)+/g)),
    new Set(all.filter(({ outcome }) => outcome === 'open').map(({ id }) => id)),
  );
});
