import { parseExact } from './exact-json.ts';

/**
 * Numbers of a request whose value does not say how they were written: `1.0` is no integer to the API, and `1E400` more than
 * a number can be. Each is a symbol that holds its text: a primitive, which whatever takes no number refuses unseen.
 */

/** Matches a long or fractional number in JSON. A false match inside a string (`"a: 1.0"`) is ruled out by a second check. */
const suspect = /[:,[\s]-?\d+(?:\d{15}|[.eE][-+.\deE]*[,}\]\s])/;
const token = /"(?:[^"\\]+|\\.)*"|-?\d[\d.eE+-]*/g;
const least = -(2n ** 63n);
const most = 2n ** 63n - 1n;
const mark = `\uE001${crypto.randomUUID()}:`;

/** Whether the value says all: whole numbers without a fraction, and fractions. */
function isPlain(text: string): boolean {
  if (/[eE]/.test(text)) return false;
  if (text.includes('.')) return !Number.isInteger(Number(text));
  return text.length < 19 || (text.length <= 20 && BigInt(text) >= least && BigInt(text) <= most);
}

/** As `parseExact`, with such numbers as symbols. `refuse`: makes the error of a number that is too large to be one. */
export function parseWritten(text: string, refuse?: (number: string) => Error): unknown {
  const value = parseExact(text);
  if (!suspect.test(text)) return value;
  let found = false;
  const written = text.replace(token, (part) => {
    if (part.startsWith('"') || isPlain(part)) return part;
    if (refuse !== undefined && !Number.isFinite(Number(part))) throw refuse(part);
    found = true;
    return `"${mark}${part}"`;
  });
  return found ? unmark(parseExact(written)) : value;
}

function unmark(value: unknown): unknown {
  if (typeof value === 'string') return value.startsWith(mark) ? Symbol(value.slice(mark.length)) : value;
  return replaceWithin(value, unmark);
}

/** Replaces in place what an array or object holds. */
export function replaceWithin(value: unknown, replacement: (item: unknown, key: string) => unknown): unknown {
  if (typeof value !== 'object' || value === null) return value;
  for (const key of Object.keys(value)) {
    const item = (value as Record<string, unknown>)[key];
    const other = replacement(item, key);
    if (other !== item) (value as Record<string, unknown>)[key] = other;
  }
  return value;
}

/** The value with plain numbers, in place. */
export function plainNumbers(value: unknown): unknown {
  return typeof value === 'symbol' ? Number(numberText(value)) : replaceWithin(value, plainNumbers);
}

/** How a number was written. */
export function numberText(value: unknown): string {
  return typeof value === 'symbol' ? (value.description ?? '') : String(value);
}

/** As `JSON.stringify`, with the numbers as they were written. */
export const stringifyWritten = (value: unknown): string =>
  JSON.stringify(value, (_key, item: unknown) =>
    typeof item === 'symbol' || typeof item === 'bigint' ? JSON.rawJSON(numberText(item)) : item,
  );
