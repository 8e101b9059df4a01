import { SyntaxProblem } from './syntax.ts';

/** The words of CEL: "Syntax" in its language definition. */

export interface Token {
  readonly kind: 'name' | 'int' | 'uint' | 'double' | 'text' | 'sign' | 'end';
  readonly text: string;
  readonly at: number;
}

const quoted = (quote: string, isRaw: boolean): string => {
  const escaped = isRaw ? '' : '\\\\[^]|';
  const notEscape = isRaw ? '' : '\\\\';
  return `${quote}{3}(?:${escaped}[^${notEscape}])*?${quote}{3}|${quote}(?:${escaped}[^${quote}${notEscape}\\n\\r])*${quote}`;
};
const text = (isRaw: boolean): string => `(?:${quoted('"', isRaw)}|${quoted("'", isRaw)})`;

/** In the order in which they are tried. */
const patterns: readonly (readonly [Token['kind'] | 'blank', RegExp])[] = [
  ['blank', /[ \t\r\n\f]+|\/\/[^\n]*/y],
  ['text', new RegExp(`[bB]?(?:[rR]${text(true)}|${text(false)})`, 'y')],
  ['double', /\d*\.\d+(?:[eE][+-]?\d+)?|\d+[eE][+-]?\d+/y],
  ['uint', /(?:0x[\da-fA-F]+|\d+)[uU]/y],
  ['int', /0x[\da-fA-F]+|\d+/y],
  ['sign', /(?:true|false|null|in)\b|[=!<>]=|&&|\|\||[-+*/%!<>?:.,()[\]{}]/y],
  ['name', /[A-Za-z_]\w*/y],
];

/** The text that upstream's lexer has read when it gives up: a text to the end of its line, the sign after half an operator. */
const unreadable = /["'][^\n]*\n?|[=&|].?|./suy;

/** The last is of the kind `end`. Throws a `SyntaxProblem`. */
export function tokensOf(source: string): Token[] {
  const tokens: Token[] = [];
  for (let at = 0; at < source.length;) {
    const found = patterns.find(([, pattern]) => {
      pattern.lastIndex = at;
      return pattern.test(source);
    });
    if (found === undefined) {
      unreadable.lastIndex = at;
      throw new SyntaxProblem(at, `Syntax error: token recognition error at: '${unreadable.exec(source)![0]}'`);
    }
    const [kind, { lastIndex }] = found;
    if (kind !== 'blank') tokens.push({ kind, text: source.slice(at, lastIndex), at });
    at = lastIndex;
  }
  tokens.push({ kind: 'end', text: '<EOF>', at: source.length });
  return tokens;
}

const controls: Readonly<Record<string, string>> = { a: '\x07', b: '\b', f: '\f', n: '\n', r: '\r', t: '\t', v: '\v' };
const escapes = /(\\(?:[0-3][0-7]{2}|[xX][\da-fA-F]{2}|u[\da-fA-F]{4}|U[\da-fA-F]{8}|.))/s;

/** The string or the bytes that a token of the kind `text` stands for. */
export function textOf({ text: written, at }: Token): string | Uint8Array {
  const [opening = '', prefix = '', quote = ''] = /^(\w*)("""|'''|.)/.exec(written)!;
  const isBytes = /b/i.test(prefix);
  const body = written.slice(opening.length, -quote.length).replace(/\r\n?/g, '\n');
  const unescaped = (sequence: string): string | Buffer => {
    const letter = sequence[1]!;
    if (sequence.length === 2) {
      if (/[abfnrtv"'`\\?]/.test(letter)) return controls[letter] ?? letter;
      const read = written.slice(0, written.indexOf(sequence) + 2);
      throw new SyntaxProblem(at, `Syntax error: token recognition error at: '${read}'`);
    }
    const code = /\d/.test(letter) ? Number.parseInt(sequence.slice(1), 8) : Number.parseInt(sequence.slice(2), 16);
    if (isBytes && /u/i.test(letter)) throw new SyntaxProblem(at, 'unable to unescape string');
    if (code > 0x10ffff || (code >= 0xd800 && code < 0xe000)) throw new SyntaxProblem(at, 'invalid unicode code point');
    return isBytes ? Buffer.of(code) : String.fromCodePoint(code);
  };
  const parts = /r/i.test(prefix) ? [body] : body.split(escapes).map((part, i) => (i % 2 ? unescaped(part) : part));
  return isBytes ? Buffer.concat(parts.map((part) => Buffer.from(part))) : parts.join('');
}
