import { execFileSync } from 'node:child_process';
import { inspect } from 'node:util';
import t, { Test } from 'tap';
import { startingWith } from '../../daemon/lib/testing/starting-with.ts';
import { projectRoot } from '../lib/project-files.ts';

/** Returns the verdict of an assertion, made in a test that reports to nobody. */
const passes = (method: string, found: unknown, wanted: unknown): boolean =>
  new Test({ name: method, diagnostic: false })[method](found, wanted);

const unlike = [
  [0, ''],
  [0, false],
  ['', false],
  [null, undefined],
  ['1', 1],
  [1n, 1],
  [new Date(5), 5],
  [[1, 2], [1]],
  [[1], []],
  [{}, []],
];

t.test('a list has the length of its pattern, and a primitive its type, at any depth', async (t) => {
  for (const [found, wanted] of unlike)
    for (const wrap of [(value) => value, (value) => ({ a: [{ b: value }] })])
      for (const method of ['same', 'has', 'match']) {
        t.notOk(passes(method, wrap(found), wrap(wanted)), `${method}: ${inspect([found, wanted])}`);
        t.ok(passes(method, wrap(found), wrap(found)));
      }
});

t.test('a negated assertion is not satisfied by such a difference', async (t) => {
  t.notOk(passes('notSame', { a: '1' }, { a: 1 }));
  t.notOk(passes('notMatch', ['fault', 'note'], [/fault/]));
  t.notOk(passes('notHas', { a: [1, 2] }, { a: [1] }));
  t.ok(passes('notMatch', ['note'], [/fault/]));
  t.notOk(passes('match', [1, 2], [1]), 'the next assertion is strict again');
});

t.test("an error's fields are compared in the same way", async (t) => {
  const fail = (): never => {
    throw Object.assign(new Error('no'), { code: '1', causes: ['a', 'b'] });
  };
  t.notOk(passes('throws', fail, { code: 1 }));
  t.notOk(passes('throws', fail, { causes: ['a'] }));
  t.throws(fail, { code: '1', causes: ['a', 'b'] });
});

t.test('a pattern still leaves out keys, and takes parts of strings, expressions and classes', async (t) => {
  t.match({ a: 'one two', b: 12, c: [1], d: 0 }, { a: 'two', b: /^1/, c: Array, e: undefined });
  t.same(new Set([1, 2]).values(), [1, 2]);
});

t.test('startingWith allows more elements, but only at the end', async (t) => {
  t.match({ list: ['a', { b: 1, c: 2 }, 'd'] }, { list: startingWith(/a/, { b: 1 }) });
  for (const found of [[], [2, 1], ['1'], [[1]], undefined]) t.notOk(passes('match', found, startingWith(1)));
});

t.test('a test that is not compiled gets these comparisons too', async (t) => {
  const script = "import t from 'tap'; t.match([1, 2], [1], 'longer');";
  for (const loader of ['tsx', './scripts/test/resolve-tap.ts']) {
    const args = [`--import=${loader}`, '--input-type=module', '--eval', script];
    t.throws(() => execFileSync(process.execPath, args, { cwd: projectRoot }), { stdout: /^not ok 1 - longer/m });
  }
});
