/**
 * JSON with whole numbers of 64 bits, as the API has them in custom resources. JavaScript's own parser rounds what is
 * beyond 2^53: such a number is a `bigint` here, and every other one a number as ever.
 */

/** Written out, V8 skips several characters at a time, which is seven times as fast as `\d{16}`. */
const longDigits = new RegExp('\\d'.repeat(16));
/** Leaves out fractions, and the digits within hashes and names. */
const longInteger = /(?:^|[\s:,[])-?\d{16,19}(?![^\s,\]}])/;

function reviveLong(_key: string, value: unknown, { source = '' }: { source?: string }): unknown {
  if (typeof value !== 'number' || Number.isSafeInteger(value) || !/^-?\d{16,19}$/.test(source)) return value;
  const number = BigInt(source);
  // Upstream too reads an integer beyond 64 bits as a floating-point number.
  return BigInt.asIntN(64, number) === number ? number : value;
}

/** Like `JSON.parse`, but integers beyond 2^53 become `bigint`. A reviver is slow, so other texts get none. */
export const parseExact = (text: string): unknown =>
  longDigits.test(text) && longInteger.test(text) ? JSON.parse(text, reviveLong) : JSON.parse(text);

/** Like `JSON.stringify`, but it writes `bigint` values also in a user's process, which lacks lib/bigint-json.ts. */
export function stringifyExact(value: unknown, indent?: number): string {
  try {
    return JSON.stringify(value, null, indent);
  } catch {
    // A replacer is slow, so only a value that needs one gets it. Any other error comes again.
    return JSON.stringify(value, (_, item) => (typeof item === 'bigint' ? JSON.rawJSON(String(item)) : item), indent);
  }
}
