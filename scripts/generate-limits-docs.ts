// Writes the last section of docs/reference/limits.md from the table of fields: node --import=tsx scripts/generate-limits-docs.ts

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { kebab } from '../daemon/config/options.ts';
import { type Row, rows } from '../test/fields/table.ts';

export const pagePath = join(import.meta.dirname, '../docs/reference/limits.md');

const marker = '<!-- Generated from the table of fields to the end of the page; do not edit. -->';

function fieldsCell({ fields }: Row): string {
  const code = (type: string, name: string): string => `\`${type === 'options' ? `--${kebab(name)}` : name}\``;
  // Types with the same fields share a line.
  const typesByNames = new Map<string, string[]>();
  for (const [type, names] of Object.entries(fields)) {
    const list = names
      .split(/\s+/)
      .map((name) => code(type, name))
      .join(', ');
    typesByNames.getOrInsert(list, []).push(type);
  }
  return [...typesByNames].map(([list, types]) => `${types.join(', ')}: ${list}`).join('<br>');
}

/** A field that is only stored is one that Kubernetes leaves to other programs too. */
const isAsUpstream = ({ outcome, how = '' }: Row): boolean => outcome === 'stored' || /as upstream( does)?$/.test(how);

const lines = rows
  .filter((row) => row.outcome !== 'honoured' && !isAsUpstream(row))
  .map((row) => `| ${fieldsCell(row)} | ${row.outcome} | ${row.how} |`);

/** Returns the page with its generated part brought up to date. */
export const limitsPage = (page: string): string => `${page.split(marker)[0]?.trimEnd()}

${marker}
## Fields and options

Every option, and every field of the workload, storage and network kinds, works as in Kubernetes unless it is listed here.
A dropped field is not stored, as in upstream's default configuration.

| type and fields | outcome | how |
|---|---|---|
${lines.join('\n')}
`;

if (process.argv[1] === import.meta.filename) writeFileSync(pagePath, limitsPage(readFileSync(pagePath, 'utf8')));
