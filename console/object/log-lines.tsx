import type { ComponentChildren, JSX } from 'preact';

/** A search for one letter must not make an element of every other character. */
const maxMarksPerLine = 10;

/** Finds `search` as plain text, in either case. */
export const patternOf = (search: string): RegExp | undefined =>
  search === '' ? undefined : new RegExp(`(${search.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&')})`, 'i');

function marked(line: string, pattern: RegExp): ComponentChildren {
  const parts = line.split(pattern, maxMarksPerLine * 2);
  return [
    ...parts.map((part, index) => (index % 2 === 0 ? part : <mark key={index}>{part}</mark>)),
    line.slice(parts.join('').length),
  ];
}

interface LinesProps {
  readonly lines: readonly string[];
  /** The number of the first line, and of the match that the user has stepped to. */
  readonly first: number;
  readonly current: number | undefined;
  readonly pattern: RegExp | undefined;
}

export const LogLines = ({ lines, first, current, pattern }: LinesProps): JSX.Element => (
  <pre>
    {lines.map((line, index) => (
      <div key={first + index} aria-current={first + index === current || undefined}>
        {pattern?.test(line) ? marked(line, pattern) : line || ' '}
      </div>
    ))}
  </pre>
);
