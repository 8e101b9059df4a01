import { structuredPatch } from 'diff';
import { stringifyExact } from '../../daemon/apimachinery/exact-json.ts';
import { writeYaml } from '../../daemon/apimachinery/yaml.ts';
import type { FieldChange } from './field-changes.ts';

export interface DiffLine {
  readonly sign: '+' | '-' | ' ';
  /** One line; it may hold other control characters. */
  readonly text: string;
}

/** Texts that differ in more lines are shown whole: a diff takes quadratic time. */
const maxEditLength = 2000;

const isBlock = (value: unknown): boolean =>
  typeof value === 'string'
    ? value.includes('\n')
    : typeof value === 'object' && value !== null && Object.keys(value).length > 0;

const blockText = (value: unknown): string => (typeof value === 'string' ? value : writeYaml(value));

/** Quoted where the text could be taken for another value. */
const inline = (value: unknown): string =>
  typeof value === 'string' && /^(?!(true|false|null)$)[a-z(/](.*\S)?$/i.test(value) ? value : stringifyExact(value);

function wholeValue(sign: DiffLine['sign'], path: string, value: unknown): DiffLine[] {
  if (value === undefined) return [];
  if (!isBlock(value)) return [{ sign, text: `${path}: ${inline(value)}` }];
  const lines = blockText(value).replace(/\n$/, '').split('\n');
  return [{ sign, text: `${path}:` }, ...lines.map((line) => ({ sign, text: `  ${line}` }))];
}

function fieldLines({ path: rawPath, before, after }: FieldChange): DiffLine[] {
  const path = rawPath.replaceAll('\n', '\\n');
  const patch =
    isBlock(before) && isBlock(after) && typeof before === typeof after
      ? structuredPatch('', '', blockText(before), blockText(after), '', '', { context: 2, maxEditLength })
      : undefined;
  if (patch === undefined) return [...wholeValue('-', path, before), ...wholeValue('+', path, after)];
  const lines = patch.hunks.flatMap((hunk) => [...(hunk.oldStart > 1 ? [' ...'] : []), ...hunk.lines]);
  return [
    { sign: ' ', text: `${path}:` },
    ...lines.map((line): DiffLine => {
      const sign = line[0] === '+' || line[0] === '-' ? line[0] : ' ';
      return { sign, text: `  ${line.slice(1)}` };
    }),
  ];
}

/** Returns a change's diff as lines for people. Lists and texts of several lines are compared line by line. */
export const diffLines = (diff: readonly FieldChange[]): DiffLine[] => diff.flatMap(fieldLines);
