import * as fc from 'fast-check';
import t from 'tap';
import { countKeysInText, duplicateKeys, strictProblems } from './duplicate-keys.ts';

t.test('duplicates are found wherever they are', async (t) => {
  t.strictSame(duplicateKeys('{"a":1,"b":{"c":1,"c":2},"a":3}'), ['b.c', 'a']);
  t.strictSame(duplicateKeys('{"list":[{"x":1},{"x":1,"x":"{\\"x\\":1,"}]}'), ['list[1].x']);
  t.strictSame(duplicateKeys('{"\\u0061":1,"a":2}'), ['a']);
  t.strictSame(duplicateKeys('[1,"a:b",{"a":{}}]'), []);
});

t.test('unknown and repeated fields are told in the order of the text', async (t) => {
  const text = '{"spec":{"odd":{"x":1,"x":2},"replicas":2,"replicas":3,"other":1,"other":2}}';
  t.strictSame(strictProblems(text, ['spec.odd', 'spec.other']), [
    'unknown field "spec.odd"',
    'duplicate field "spec.replicas"',
    'unknown field "spec.other"',
  ]);
});

function keysOf(value: unknown): number {
  if (typeof value !== 'object' || value === null) return 0;
  const own = Array.isArray(value) ? 0 : Object.keys(value).length;
  return Object.values(value).reduce<number>((sum, item) => sum + keysOf(item), own);
}

t.test('a text without duplicates has as many keys as its value, and no duplicates are found', async (t) => {
  await fc.assert(
    fc.property(fc.json(), fc.boolean(), (text, indent) => {
      // Through a value, so that duplicates in the text are gone.
      const clean = JSON.stringify(JSON.parse(text), null, indent ? 2 : undefined);
      return countKeysInText(clean) === keysOf(JSON.parse(clean)) && duplicateKeys(clean).length === 0;
    }),
  );
  t.pass();
});
