import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

export const root = join(import.meta.dirname, '../..');

/** Text from a page; `at` is `file:line`, for messages. */
export interface Snippet {
  readonly at: string;
  readonly text: string;
}

export interface CodeBlock extends Snippet {
  /** What follows the opening fence; empty for an indented block. */
  readonly language: string;
}

export interface Page {
  /** Relative to the project's root. */
  readonly path: string;
  readonly anchors: ReadonlySet<string>;
  /** The targets of its links. */
  readonly links: readonly Snippet[];
  readonly inlineCode: readonly Snippet[];
  readonly blocks: readonly CodeBlock[];
}

/** Directories of the root that hold dependencies or build output. */
const foreignDirectories = new Set(['node_modules', 'dist', 'build']);

/** Every file of the project, relative to its root. Needs no git, so that it works in an exported tree. */
export function projectFiles(directory = ''): string[] {
  return readdirSync(join(root, directory), { withFileTypes: true }).flatMap((entry) => {
    const path = join(directory, entry.name);
    if (!entry.isDirectory()) return [path];
    const isSkipped = foreignDirectories.has(entry.name) || (entry.name.startsWith('.') && entry.name !== '.ci');
    return isSkipped ? [] : projectFiles(path);
  });
}

const indentOf = (line: string): number => line.length - line.trimStart().length;
const isBlank = (line: string | undefined): boolean => (line ?? '').trim() === '';

/** Separates fenced and indented code blocks, also those in list items, from the lines of prose. */
function split(path: string, markdown: string): { prose: Snippet[]; blocks: CodeBlock[] } {
  const lines = markdown.split('\n');
  const prose: Snippet[] = [];
  const blocks: CodeBlock[] = [];
  /** The columns at which the text of the open list items begins. */
  let margins: number[] = [];
  for (let index = 0; index < lines.length; index++) {
    const line = lines[index]!;
    if (isBlank(line)) continue;
    const at = `${path}:${index + 1}`;
    margins = margins.filter((margin) => margin <= indentOf(line));
    const codeIndent = (margins.at(-1) ?? 0) + 4;
    const take = (from: number, indent: number, isEnd: (line: string) => boolean): string[] => {
      const end = lines.findIndex((candidate, number) => number >= from && isEnd(candidate));
      return lines.slice(from, end === -1 ? undefined : end).map((taken) => taken.slice(indent));
    };
    const language = /^\s*```(\S*)/.exec(line)?.[1];
    if (language !== undefined) {
      const code = take(index + 1, indentOf(line), (next) => next.trim() === '```');
      blocks.push({ at, language, text: code.join('\n') });
      index += code.length + 1;
    } else if (indentOf(line) >= codeIndent && isBlank(lines[index - 1])) {
      const code = take(index, codeIndent, (next) => !isBlank(next) && indentOf(next) < codeIndent);
      blocks.push({ at, language: '', text: code.join('\n').trimEnd() });
      index += code.length - 1;
    } else {
      const marker = /^\s*(?:[-*]|\d+\.) +/.exec(line)?.[0];
      if (marker !== undefined) margins.push(marker.length);
      prose.push({ at, text: line });
    }
  }
  return { prose, blocks };
}

/** The anchors that GitHub gives to headings; a repeated one gets a number. */
function anchorsOf(prose: readonly Snippet[]): Set<string> {
  const anchors = new Set<string>();
  for (const { text } of prose) {
    const heading = /^#+ (.*)/.exec(text)?.[1]?.replace(/\]\([^)]*\)/g, '');
    if (heading === undefined) continue;
    const slug = heading
      .trim()
      .toLowerCase()
      .replace(/[^\p{L}\p{N} _-]/gu, '')
      .replaceAll(' ', '-');
    let anchor = slug;
    for (let count = 1; anchors.has(anchor); count++) anchor = `${slug}-${count}`;
    anchors.add(anchor);
  }
  return anchors;
}

const codeSpan = /`([^`]+)`/g;

export function parsePage(path: string, markdown: string): Page {
  const { prose, blocks } = split(path, markdown);
  // Searched as one text, since a code span may go on in the next line.
  const whole = prose.map(({ text }) => text).join('\n');
  const find = (text: string, pattern: RegExp): Snippet[] =>
    [...text.matchAll(pattern)].map((match) => ({
      at: prose[text.slice(0, match.index).split('\n').length - 1]!.at,
      text: (match[1] ?? match[2]!).replace(/\s*\n\s*/g, ' ').replaceAll('\\|', '|'),
    }));
  const withoutCode = whole.replace(codeSpan, (span) => span.replace(/[^\n]/g, ' '));
  return {
    path,
    anchors: anchorsOf(prose),
    links: find(withoutCode, /\]\(([^)\s]+)[^)]*\)|^\[[^\]]+\]: +(\S+)/gm),
    inlineCode: find(whole, codeSpan),
    blocks,
  };
}

/** Returns the shell script that a block stands for. A YAML block is a file, which its first line names. */
export const scriptOf = ({ language, text }: CodeBlock): string =>
  language === 'yaml' ? `cat > ${/^# (\S+)/.exec(text)![1]} <<'END'\n${text}\nEND` : text;

export const pages: readonly Page[] = projectFiles()
  .filter((path) => path.endsWith('.md'))
  .map((path) => parsePage(path, readFileSync(join(root, path), 'utf8')));
