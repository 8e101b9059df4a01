/**
 * `JSON.parse` keeps the last of two equal keys and says nothing; `fieldValidation` must report them. Each key of a JSON
 * text is followed by exactly one colon outside strings, so counting colons tells cheaply whether the slow search below
 * is needed at all.
 */
export function countKeysInText(text: string): number {
  let count = 0;
  let position = 0;
  for (;;) {
    const quote = text.indexOf('"', position);
    const end = quote === -1 ? text.length : quote;
    for (let i = position; i < end; i++) if (text.charCodeAt(i) === 58) count++;
    if (quote === -1) return count;
    position = endOfString(text, quote);
  }
}

/** How many keys the objects of a value have. */
export function countKeys(value: unknown): number {
  if (typeof value !== 'object' || value === null) return 0;
  if (Array.isArray(value)) return value.reduce<number>((sum, item) => sum + countKeys(item), 0);
  let count = 0;
  for (const key in value) count += 1 + countKeys((value as Record<string, unknown>)[key]);
  return count;
}

/** The position after the closing quote of the string that opens at `start`. */
function endOfString(text: string, start: number): number {
  for (let quote = text.indexOf('"', start + 1); quote !== -1; quote = text.indexOf('"', quote + 1)) {
    let backslashes = 0;
    while (text.charCodeAt(quote - backslashes - 1) === 92) backslashes++;
    if (backslashes % 2 === 0) return quote + 1;
  }
  return text.length;
}

/** The most strict-decoding errors that are kept, as in Go's decoder. */
export const mostStrictProblems = 100;
/** A path is repeated for every key below it: it is cut off at so many characters. */
const longestPath = 512;

/** Paths of keys that occur again in the same object of a JSON text that parses: `spec.replicas`, `spec.ports[0].port`. */
export function duplicateKeys(text: string): string[] {
  const duplicates = new Set<string>();
  walkKeys(text, (path, isRepeated) => {
    if (isRepeated && duplicates.size < mostStrictProblems) duplicates.add(path);
  });
  return [...duplicates];
}

/** Returns the errors for duplicate and unknown fields, in the order of the text. Fields inside an unknown field are not reported. */
export function strictProblems(text: string, unknown: readonly string[]): string[] {
  const unknownPaths = new Set(unknown);
  const problems = new Set<string>();
  let skipped: string | undefined;
  walkKeys(text, (path, isRepeated) => {
    if (problems.size >= mostStrictProblems) return;
    if (skipped !== undefined && (path.startsWith(`${skipped}.`) || path.startsWith(`${skipped}[`))) return;
    if (unknownPaths.has(path)) {
      problems.add(`unknown field "${path}"`);
      skipped = path.slice(0, longestPath);
    } else if (isRepeated) problems.add(`duplicate field "${path}"`);
  });
  for (const path of unknown) problems.add(`unknown field "${path}"`);
  return [...problems];
}

/** Calls `visit` with the path of each key of a JSON text that parses, and whether its object has had it before. */
function walkKeys(text: string, visit: (path: string, isRepeated: boolean) => void): void {
  let position = 0;

  const skipSpace = (): void => {
    while (position < text.length && /\s/.test(text[position]!)) position++;
  };
  const readValue = (path: string): void => {
    skipSpace();
    const char = text[position];
    if (char === '{') readObject(path);
    else if (char === '[') readArray(path);
    else if (char === '"') position = endOfString(text, position);
    else while (position < text.length && !/[,\]}\s]/.test(text[position]!)) position++;
  };
  const readObject = (path: string): void => {
    const seen = new Set<string>();
    position++;
    for (;;) {
      skipSpace();
      if (text[position] === '}' || position >= text.length) break;
      if (text[position] === ',') {
        position++;
        continue;
      }
      const start = position;
      position = endOfString(text, start);
      const key = JSON.parse(text.slice(start, position)) as string;
      const keyPath = path === '' ? key : `${path}.${key}`;
      visit(keyPath, seen.has(key));
      seen.add(key);
      skipSpace();
      position++; // the colon
      readValue(keyPath.slice(0, longestPath));
    }
    position++;
  };
  const readArray = (path: string): void => {
    position++;
    for (let index = 0; ;) {
      skipSpace();
      if (text[position] === ']' || position >= text.length) break;
      if (text[position] === ',') {
        position++;
        index++;
        continue;
      }
      readValue(`${path}[${index}]`);
    }
    position++;
  };

  readValue('');
}
