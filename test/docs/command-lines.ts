import type { Page } from './pages.ts';

/** One simple command from a page, without `sudo`, variable assignments and an interpreter before it. */
export interface CommandLine {
  readonly at: string;
  readonly words: readonly string[];
}

/** A word may contain quoted text and `<placeholders with spaces>`. */
const word = /(?:<[^<>\s][^<>]*>|"[^"]*"|'[^']*'|\S)+/g;
const separator = /^(\||\|\||&&|;)$/;
const redirectionOrComment = /^(\d?>|<<|<$|#)/;
const prefix = /^(sudo|sh|node|[A-Z_]+=.*)$/;

function commandsIn(line: string): string[][] {
  const commands: string[][] = [[]];
  // Of a command substitution, the command inside is of interest.
  for (const text of line.replace(/[$<]\(([^()]*)\)/g, ' ; $1 ; ').match(word) ?? []) {
    if (redirectionOrComment.test(text)) break;
    const current = commands.at(-1)!;
    if (separator.test(text)) commands.push([]);
    else if (current.length > 0 || !prefix.test(text)) current.push(text);
  }
  return commands.filter((words) => words.length > 0);
}

/** In a block with `$ ` prompts, the other lines are output. */
function linesOf(block: string): string[] {
  const lines = block.replace(/\\\n/g, ' ').split('\n');
  const prompted = lines.filter((line) => line.startsWith('$ ')).map((line) => line.slice(2));
  return prompted.length > 0 ? prompted : lines;
}

/** Everything in a page's code blocks and inline code that may be a command. */
export const commandLinesOf = ({ blocks, inlineCode }: Page): CommandLine[] =>
  [...blocks, ...inlineCode].flatMap(({ at, text }) =>
    linesOf(text)
      .flatMap(commandsIn)
      .map((words) => ({ at, words })),
  );
