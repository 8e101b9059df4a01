import { mock } from 'node:test';
import t from 'tap';
import { Lexer } from 'yaml';
import { parseYamlDocuments } from './yaml-reader.ts';

// Each lexer passes its calls to a hidden one, so that only the public interface has an effect.
const { lex } = Lexer.prototype;
const hidden = new WeakMap<Lexer, Lexer>();
const lexCalls = mock.method(Lexer.prototype, 'lex', function (this: Lexer, text: string, isIncomplete?: boolean) {
  if (!hidden.has(this)) hidden.set(this, new Lexer());
  return lex.call(hidden.get(this), text, isIncomplete);
}).mock;

t.test('lines within brackets or quotes may have any indentation, and the block goes on after them', async (t) => {
  for (const [text, value] of [
    ['s:\n  t: [a\nb, {c:\n"d\ne"}] # f\n  u: |\n    [ "x\n', { t: ['a b', { c: 'd e' }], u: '[ "x\n' }],
    ["s:\n  t: ['a''\n] b']\n  u: c\n   d\n", { t: ["a' ] b"], u: 'c d' }],
    ['s:\n- - "a\\"\n- b"\n  - [\n]\n- c', [['a" - b', []], 'c']],
  ] as const)
    t.strictSame(parseYamlDocuments(text)[0]?.value, { s: value }, text);
});

t.test('errors in and after such lines have their line', async (t) => {
  for (const [text, line, cause] of [
    ['s:\n  t: [a,\nb]\n  word\nu: 1\n', 4, /^Implicit map keys need/],
    ['s:\n  t: "a\n  u: "b"\n  v: c\n', 3, /^Unexpected scalar/],
    ['s:\n  t: [a,\nb\n---\nu: 1\n', 4, /^Flow sequence/],
    ['s:\n  t: [a,\nb]\n  u: | \x02\n  v: [\n]\n', 4, /^control characters/],
  ] as const)
    t.match(parseYamlDocuments(text)[0]?.refusal, { line, cause }, text);
});

t.test('many cut nodes in a deeply indented collection take linear work', async (t) => {
  const text = `${' '.repeat(5000)}- ${'[\n] "\n" '.repeat(500)}`;
  lexCalls.resetCalls();
  parseYamlDocuments(text);
  const prefixes = lexCalls.calls.flatMap(({ arguments: [source, isIncomplete] }) => (isIncomplete ? source : []));
  t.ok(prefixes.join('').length < 10 * text.length);
});
