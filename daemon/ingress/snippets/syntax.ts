/** Splits nginx's configuration language into directives, as nginx does. */
import { InvalidValue } from '../../haproxy/routing.ts';

export interface Directive {
  readonly name: string;
  readonly args: readonly string[];
  readonly block?: readonly Directive[];
}

const maxLength = 16_384;
const maxDepth = 4;

const skipped = /(?:\s|#[^\r\n]*)*/y;
const quoted = /("(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*')(?=[ \t\r\n;{)])/sy;
/** Within a word, `#`, `}` and quotes are ordinary characters. */
const bare = /(?!["'}])(?:\\.|\$\{|[^ \t\r\n;{\\])+/sy;
const escapes: Readonly<Record<string, string>> = { t: '\t', r: '\r', n: '\n' };

/** Throws InvalidValue. */
export function parseDirectives(text: string): Directive[] {
  if (text.length > maxLength) throw new InvalidValue(`it is longer than ${maxLength} characters`);
  let at = 0;
  const take = (token: RegExp): string | undefined => {
    token.lastIndex = at;
    const found = token.exec(text)?.[0];
    at += found?.length ?? 0;
    return found;
  };
  const nextWord = (): string | undefined => {
    take(skipped);
    return (take(quoted)?.slice(1, -1) ?? take(bare))?.replace(/\\(["'\\trn])/g, (_, one) => escapes[one] ?? one);
  };
  const block = (depth: number): Directive[] => {
    const directives: Directive[] = [];
    for (;;) {
      const name = nextWord();
      const args: string[] = [];
      for (let word = nextWord(); word !== undefined; word = nextWord()) args.push(word);
      const end = text[at++];
      if (name === undefined && end === (depth === 0 ? undefined : '}')) return directives;
      if (name !== undefined && end === ';') directives.push({ name, args });
      else if (name !== undefined && end === '{' && depth < maxDepth)
        directives.push({ name, args, block: block(depth + 1) });
      else throw new InvalidValue(`unexpected ${end ?? 'end'} in line ${text.slice(0, at).split('\n').length}`);
    }
  };
  return block(0);
}

/** Whether the name of a directive, or of one within it, matches. */
export const contains = ({ name, block = [] }: Directive, names: RegExp): boolean =>
  names.test(name) || block.some((inner) => contains(inner, names));

/** Throws InvalidValue. Returns bytes. */
export function parseSize(text: string): number {
  const [, digits, unit = ''] = /^(\d{1,12})([kmg]?)$/.exec(text.toLowerCase()) ?? [];
  const bytes = Number(digits) * 1024 ** ' kmg'.indexOf(unit);
  if (!Number.isSafeInteger(bytes)) throw new InvalidValue(`${JSON.stringify(text)} is not a supported size`);
  return bytes;
}
