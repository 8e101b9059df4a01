// The syntax of CoreDNS's configuration: lines of words, each of which may open a block.
import { InputError, normalizeText } from '../apimachinery/text-file.ts';
import { isValidName } from './zone-format.ts';

export interface Directive {
  readonly line: number;
  readonly words: string[];
  block?: Directive[];
}

/** Throws InputError for braces that do not match. */
export function parseCorefile(text: string, file: string): Directive[] {
  const top: Directive[] = [];
  const open: Directive[] = [];
  for (const [index, content] of normalizeText(text).split('\n').entries()) {
    const line = index + 1;
    let current: Directive | undefined;
    for (const [token] of content.matchAll(/"[^"]*"?|#.*|[^\s#]+/g)) {
      const siblings = open.at(-1)?.block ?? top;
      if (token.startsWith('#')) break;
      if (token === '{') {
        // A server's brace may be on a line of its own.
        const owner = current ?? siblings.at(-1);
        if (owner === undefined || owner.block !== undefined)
          throw new InputError(file, line, 'a { that follows nothing');
        owner.block = [];
        open.push(owner);
        current = undefined;
      } else if (token === '}') {
        if (open.pop() === undefined) throw new InputError(file, line, 'a } that closes nothing');
        current = undefined;
      } else {
        if (current === undefined) {
          current = { line, words: [] };
          siblings.push(current);
        }
        current.words.push(token.replace(/^"|"$/g, ''));
      }
    }
  }
  if (open.length > 0) throw new InputError(file, open.at(-1)?.line, 'a { that is not closed');
  return top;
}

export const quoted = (text: string): string => JSON.stringify(text.slice(0, 80));

/** Returns `.a.b` for `A.b.`, `.` for the root, and undefined for what is no name. */
export function dotted(text = ''): string | undefined {
  const name = text.toLowerCase().replace(/\.$/, '');
  return text === '.' || isValidName(name) ? `.${name}` : undefined;
}

export const isWithin = (name: string, zone: string): boolean => zone === '.' || name.endsWith(zone);
