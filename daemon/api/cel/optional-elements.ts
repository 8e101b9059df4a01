import { nextToken } from './tokens.ts';

/**
 * List and map literals whose elements may be missing: `[1, ?self.a]` becomes `presentItems([optional.of(1), self.a])`, and
 * `{?'k': self.a}` likewise. The parser does not know the mark, and what it says is no more than that.
 */
export function withOptionalElements(expression: string): string {
  return /[[{,]\s*\?/.test(expression) ? rewritten(expression) : expression;
}

interface Element {
  isOptional: boolean;
  /** Of a map's entry, up to its colon. */
  key?: string;
  text: string;
  /** Open `?` of conditions, whose colons separate no key. */
  conditions: number;
}

interface Bracket {
  readonly open: string;
  /** A literal, not the arguments of a call or an index. */
  readonly isLiteral: boolean;
  readonly elements: Element[];
}

const closing: Readonly<Record<string, string>> = { '(': ')', '[': ']', '{': '}' };
const newElement = (): Element => ({ isOptional: false, text: '', conditions: 0 });

function closed({ open, isLiteral, elements }: Bracket): string {
  const isPlain = !isLiteral || !elements.some(({ isOptional }) => isOptional);
  const texts = elements.map(({ key, text, isOptional }) => {
    const value = isPlain || isOptional ? text : text.trim() === '' ? '' : `optional.of(${text})`;
    return key === undefined ? value : `${key}:${value}`;
  });
  const literal = `${open}${texts.join(',')}${closing[open]}`;
  return isPlain ? literal : `${open === '[' ? 'presentItems' : 'presentEntries'}(${literal})`;
}

function rewritten(expression: string): string {
  const brackets: Bracket[] = [{ open: '', isLiteral: false, elements: [newElement()] }];
  let rest = expression;
  let before = '';
  while (rest !== '') {
    const token = nextToken(rest);
    rest = rest.slice(token.length);
    const bracket = brackets[brackets.length - 1]!;
    const element = bracket.elements[bracket.elements.length - 1]!;
    if (Object.hasOwn(closing, token)) {
      // After an operand an opening bracket is an index, a call or the fields of a message.
      const isLiteral = token !== '(' && !/[\w)\]}'"]$/.test(before);
      brackets.push({ open: token, isLiteral, elements: [newElement()] });
    } else if (bracket.open !== '' && token === closing[bracket.open]) {
      brackets.pop();
      const outer = brackets[brackets.length - 1]!.elements;
      outer[outer.length - 1]!.text += closed(bracket);
    } else if (token === ',') bracket.elements.push(newElement());
    else if (token === '?' && bracket.isLiteral && element.key === undefined && element.text.trim() === '') {
      element.isOptional = true;
    } else if (token === ':' && bracket.open === '{' && element.key === undefined && element.conditions === 0) {
      element.key = element.text;
      element.text = '';
    } else {
      if (token === '?' && !before.endsWith('.')) element.conditions++;
      else if (token === ':') element.conditions--;
      element.text += token;
    }
    if (!/^\s/.test(token)) before = token;
  }
  return brackets.map(({ open, elements }) => open + elements.map(({ text }) => text).join(',')).join('');
}
