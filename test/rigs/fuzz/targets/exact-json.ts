import { strictEqual } from 'node:assert';
import { jsonSyntaxError } from '../../../../daemon/api/codec/json-syntax.ts';
import { parseExact, stringifyExact } from '../../../../daemon/apimachinery/exact-json.ts';
import { parseWritten, plainNumbers } from '../../../../daemon/apimachinery/written-numbers.ts';
import { refusing } from '../inputs.ts';

export const seeds = [
  '{"a":[9007199254740993,-9223372036854775808,1.0,1e400],"b":"1234567890123456789\\"","c":null}',
].map((text) => Buffer.from(text));

const roundedText = (value: unknown): string => JSON.stringify(JSON.parse(stringifyExact(value)));

/** Rounded, the exact value is what `JSON.parse` returns, and what that refuses is refused with a reason. */
export function fuzz(data: Buffer): void {
  const text = data.toString();
  const rounded = refusing([SyntaxError], () => JSON.stringify(JSON.parse(text)));
  if (rounded === undefined) {
    strictEqual(typeof jsonSyntaxError(text), 'string');
    strictEqual(
      refusing([SyntaxError], () => parseExact(text)),
      undefined,
    );
    return;
  }
  strictEqual(roundedText(parseExact(text)), rounded);
  strictEqual(roundedText(plainNumbers(parseWritten(text))), rounded);
}
