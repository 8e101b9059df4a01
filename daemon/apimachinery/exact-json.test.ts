import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import t from 'tap';
import { parseExact, stringifyExact } from './exact-json.ts';

t.test('whole numbers of 64 bits stay what they are', async (t) => {
  const text =
    '{"a":1734523456789012345,"b":[-9223372036854775808,1,0.1234567890123456],"c":"1734523456789012345 \\"x","d":{"e":9007199254740991}}';
  const value = parseExact(text) as { a: bigint; b: unknown[] };
  t.equal(value.a, 1734523456789012345n);
  t.same(value.b[0], -(2n ** 63n));
  t.equal(stringifyExact(value), text);
  t.equal(parseExact(' 9007199254740993\n'), 9007199254740993n);
  t.equal(stringifyExact([value.a], 1), '[\n 1734523456789012345\n]');
  t.same(parseExact('[9223372036854775808,1e30]'), [2 ** 63, 1e30], 'what is larger is no whole number');
  t.throws(() => parseExact('{'), SyntaxError);
});

t.test("only Balsa's own programs change what JSON.stringify does with a bigint", async (t) => {
  const stringifyAfter = (file: string) =>
    spawnSync(
      process.execPath,
      ['--import', join(import.meta.dirname, '../..', file), '-p', 'JSON.stringify(2n ** 62n)'],
      {
        encoding: 'utf8',
      },
    );
  for (const file of ['dist/sdk.js', 'dist/testing-client.js'])
    t.match(stringifyAfter(file).stderr, /serialize a BigInt/, file);
  t.equal(stringifyAfter('daemon/lib/bigint-json.ts').stdout, '4611686018427387904\n');
});
