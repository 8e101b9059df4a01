// The title and the text of a notification.
import type { Changes, OpenProblem } from './ledger.ts';

export interface Cluster {
  /** The start of the store's ID, which programs tell clusters apart by. */
  readonly id: string;
  /** What its owner calls it. */
  readonly name: string;
}

/** It is a test if nothing has begun or ended. */
export interface News extends Changes {
  readonly cluster: Cluster;
  readonly now: number;
}

/** Makes a line safe in a receiver's markup. */
export type Escape = (line: string) => string;

export const testText = 'This is a test. Problems of the cluster will be sent here.';
export const isTest = ({ began, ended }: Changes): boolean => began.length + ended.length === 0;
export const isUrgent = ({ began }: Changes): boolean => began.some(({ isWarning }) => !isWarning);

/** Returns one line of at most `maxBytes`, escaped. With the limits below, any one problem fits into 1900 bytes. */
export function lineOf(text: string, maxBytes: number, escaped: Escape = String): string {
  const characters = [...text.slice(0, maxBytes + 1).replace(/[\p{Cc}\p{Cf}\p{Cs}\p{Zl}\p{Zp}]+/gu, ' ')];
  let line = escaped(characters.join(''));
  for (let excess = Buffer.byteLength(line) - maxBytes; excess > 0; excess = Buffer.byteLength(line) - maxBytes) {
    characters.splice(-Math.ceil(excess / 5));
    line = `${escaped(characters.join(''))}…`;
  }
  return line;
}

/** A command that is cut short could be another command. */
export const nextOf = ({ next }: OpenProblem, escaped: Escape = String): string =>
  Buffer.byteLength(escaped(next)) > 500 ? 'run balsactl status' : lineOf(next, 500, escaped);

export function detailsOf(problem: OpenProblem, escaped?: Escape): string[] {
  const { cause, staysDown = [], isFlapping } = problem;
  return [
    ...(cause ? [lineOf(cause, 450, escaped)] : []),
    // The list also has claims that still work, such as a replicated volume whose standby was on the node.
    ...(staysDown.length > 0 ? [`Affected: ${lineOf(staysDown.join(', '), 320, escaped)}`] : []),
    ...(isFlapping ? ['It keeps coming back. The all-clear follows after 30 quiet minutes.'] : []),
    `Next: ${nextOf(problem, escaped)}`,
  ];
}

export function titleOf({ cluster, began, ended }: Omit<News, 'now'>, escaped?: Escape): string {
  const name = lineOf(cluster.name, 64, escaped);
  const [first, ...others] = began.length > 0 ? began : ended;
  if (first === undefined) return `${name}: test from Balsa`;

  const prefix = began.length === 0 ? 'Over: ' : first.isWarning ? 'Warning: ' : '';
  return `${name}: ${prefix}${lineOf(first.summary, 160, escaped)}${others.length > 0 ? ` (and ${others.length} more)` : ''}`;
}

export function bodyOf(news: Changes, escaped?: Escape): string {
  const summaryOf = ({ summary }: OpenProblem): string => lineOf(summary, 240, escaped);
  const paragraphOf = (problem: OpenProblem): string =>
    `${problem.isWarning ? 'Warning' : 'Problem'}: ${summaryOf(problem)}\n${problem.cause ? 'Cause: ' : ''}${detailsOf(problem, escaped).join('\n')}`;
  const paragraphs = [...news.began.map(paragraphOf), ...news.ended.map((problem) => `Over: ${summaryOf(problem)}`)];
  return isTest(news) ? testText : paragraphs.join('\n\n');
}

export const textOf = (news: Omit<News, 'now'>, escaped?: Escape): string =>
  `${titleOf(news, escaped)}\n\n${bodyOf(news, escaped)}`;
