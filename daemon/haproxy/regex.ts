import { InvalidValue, type PathMatch } from './routing.ts';

/** A regular expression that `safeRegex` wrote: PCRE syntax in printable ASCII, without quotes or spaces. */
export interface SafeRegex {
  readonly source: string;
  readonly groups: number;
}

const maxLength = 2048;
const anchors = { start: '^', whole: '^', search: '^.*?', none: '' };

/** Writes text as a regular expression that matches only it. */
export const regexLiteral = (text: string): string =>
  Buffer.from(text)
    .toString('latin1')
    .replace(/[^\w/]/g, (byte) => `\\x${byte.charCodeAt(0).toString(16).padStart(2, '0')}`);

const outsideClass =
  /\\[dDwWsSbB]|\\x[\da-fA-F]{2}|\((?:\?[:=!]|\?<[=!]|\?i:|(?![?*]))|\{\d{1,3}(?:,\d{0,3})?\}|[)|^$.*+?]|\[\^?/y;
const insideClass = /\\[dDwWsS]|\\x[\da-fA-F]{2}|[-\]]/y;
const caseFlag = /\(\?i\)/y;
const namedGroup = /\(\?P?<[A-Za-z_]\w{0,31}>/y;
const literal = /\\[^A-Za-z0-9]|[^\\(]/uy;

function refuse(pattern: string, why: string): never {
  throw new InvalidValue(`regular expression ${JSON.stringify(pattern.slice(0, 200))} ${why}`);
}

/** Splits a pattern into syntax, and literal characters as `regexLiteral` writes them. `ignoreCase` drops each `(?i)`. */
function tokensOf(pattern: string, ignoreCase: boolean): string[] {
  let at = 0;
  const take = (token: RegExp): string | undefined => {
    token.lastIndex = at;
    const text = token.exec(pattern)?.[0];
    at += text?.length ?? 0;
    return text;
  };
  const tokens: string[] = [];
  let inClass = false;
  while (at < pattern.length) {
    if (!inClass && ignoreCase && take(caseFlag) !== undefined) continue;
    if (inClass && /^\[[:.=]/.test(pattern.slice(at, at + 2)))
      refuse(pattern, 'has a POSIX class, which is not supported');
    // A bracket that comes first in a class is a member of it.
    const isMember: boolean = inClass && pattern[at] === ']' && tokens.at(-1)?.startsWith('[') === true;
    const syntax: string | undefined = isMember
      ? undefined
      : inClass
        ? take(insideClass)
        : take(namedGroup) === undefined
          ? take(outsideClass)
          : '(';
    if (syntax !== undefined) {
      inClass = inClass ? syntax !== ']' : syntax.startsWith('[');
      tokens.push(syntax);
      continue;
    }
    const text =
      take(literal) ??
      (inClass ? take(/\(/y) : undefined) ??
      refuse(pattern, `is not supported at character ${at + 1}`);
    tokens.push(regexLiteral(text.replace(/^\\/, '')));
  }
  return tokens;
}

/**
 * Parses what RE2, PCRE and JavaScript agree on, plus lookarounds, and writes it again token by token. Throws InvalidValue for
 * anything else, such as back references, recursion and PCRE's verbs. `start` matches at the start of the text, `whole` all of it.
 * `search` finds the same as `none`, and also consumes the text before it.
 */
export function safeRegex(pattern: string, anchor: keyof typeof anchors, ignoreCase = false): SafeRegex {
  if (pattern.length > maxLength) refuse(pattern, `is longer than ${maxLength} characters`);
  const isCaseless = ignoreCase || pattern.startsWith('(?i)');
  const tokens = tokensOf(pattern, isCaseless);
  const body = tokens.join('');
  try {
    new RegExp(body.replaceAll('(?i:', '(?:'));
  } catch (error) {
    refuse(pattern, `is invalid: ${(error as Error).message.split(': ').at(-1)}`);
  }
  // PCRE backtracks. The limit keeps a pattern such as (a+)+$ from holding up other requests.
  const options = `(*LIMIT_MATCH=100000)${isCaseless ? '(?i)' : ''}`;
  return {
    source: `${options}${anchors[anchor]}(?:${body})${anchor === 'whole' ? '\\z' : ''}`,
    groups: tokens.filter((token) => token === '(').length,
  };
}

/** One element of an expression, with its quantifier. */
export interface Term {
  /** Such as `a`, `.`, `^` or `\d`. For a group or a class, the token that opens it, such as `(`, `(?:` or `[^`. */
  readonly token: string;
  /** Set if the token stands for one literal ASCII character. */
  readonly character?: string | undefined;
  readonly group?: Alternatives;
  /** `?`, `*`, `+`, `{1,2}` or empty, whether lazy or not. */
  readonly quantifier: string;
}

/** The sequences between `|`. */
export type Alternatives = readonly (readonly Term[])[];

const asciiByToken = new Map(
  Array.from({ length: 128 }, (_, code) => String.fromCharCode(code)).map((one) => [regexLiteral(one), one]),
);

const isQuantifier = (token = ''): boolean => ['?', '*', '+'].includes(token) || token.startsWith('{');

/** Returns the syntax tree of a pattern that `safeRegex` accepts, without the members of its classes. */
export function parseRegex(pattern: string): Alternatives {
  const tokens = tokensOf(pattern, true);
  let at = 0;
  const readTerm = (token: string): Term => {
    const group = token.startsWith('(') && readAlternatives();
    if (token.startsWith('[')) at = tokens.indexOf(']', at) + 1 || tokens.length;
    const quantifier = isQuantifier(tokens[at]) ? tokens[at++]! : '';
    if (quantifier !== '' && tokens[at] === '?') at++;
    return group ? { token, group, quantifier } : { token, character: asciiByToken.get(token), quantifier };
  };
  const readAlternatives = (): Alternatives => {
    const alternatives: Term[][] = [[]];
    for (let token = tokens[at++]; token !== undefined && token !== ')'; token = tokens[at++]) {
      if (token === '|') alternatives.push([]);
      else alternatives.at(-1)!.push(readTerm(token));
    }
    return alternatives;
  };
  return readAlternatives();
}

/** Throws InvalidValue. `length`: see `PathMatch`. */
export const regexPath = (
  pattern: string,
  anchor: 'start' | 'whole',
  length: number,
  ignoreCase = false,
): PathMatch => ({
  type: 'regex',
  pattern,
  regex: safeRegex(pattern, anchor, ignoreCase),
  length,
});
