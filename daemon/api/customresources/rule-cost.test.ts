import t from 'tap';
import { Program } from '../../apimachinery/cel/program.ts';
import { equal } from '../../apimachinery/cel/values.ts';
import { celValue } from './cel-value.ts';
import { ruleType } from './rule-types.ts';
import { sizesWithin } from './schema-sizes.ts';

function cost(schema: object, rule: string): number {
  const self = ruleType(schema, 'self')!;
  return new Program(rule, { variables: new Map(Object.entries({ self, oldSelf: self })) }).estimate(
    sizesWithin(schema, false),
  );
}

const string = { type: 'string' };
const number = { type: 'number' };
const list = (items: object, more: object = {}) => ({ type: 'array', items, ...more });
const map = (additionalProperties: object, more: object = {}) => ({ type: 'object', additionalProperties, ...more });
const object = { type: 'object', required: ['required'], properties: { required: string, optional: string } };
const all = 'self.all(x, true)';

/** The numbers are Kubernetes' own: CRDs that one accepts the other must accept, too. */
const cases: readonly (readonly [schema: object, rule: string, cost: number])[] = [
  [list(number), all, 4718591],
  [list(number, { maxItems: 10 }), all, 32],
  [list(string), all, 3145727],
  [list({ type: 'boolean' }), all, 1887437],
  [list(object), all, 555128],
  [map(number), all, 1348169],
  [map(string), all, 1179647],
  [map({ type: 'boolean' }), all, 943718],
  [list({ type: 'string', format: 'duration' }), all, 2359295],
  [list({ type: 'string', format: 'date' }), all, 725936],
  [list({ type: 'string', format: 'date-time' }), all, 428963],
  [map(string), 'has(self.x)', 1],
  [string, "self.contains('test')", 314574],
  [{ ...string, maxLength: 10 }, "self.contains('test')", 5],
  [string, "self.startsWith('test')", 2],
  [string, 'size(self + "hello") > size("hello")', 314578],
  [list(number), 'self[1] == 0.0', 2],
  [list(string), 'self[1] == self[1]', 314577],
  [list(number, { maxItems: 10 }), 'self.all(x, self.all(y, true))', 352],
  [string, 'self.matches("x")', 314574],
  [{ ...string, maxLength: 50 }, 'self.matches("x")', 22],
  [string, 'self.matches("")', 1],
  [map(string, { maxProperties: 10 }), 'self.all(x, x.contains(self[x]))', 72],
  [{ ...string, maxLength: 0 }, 'self == "x"', 1],
  [list(number), 'self.all(x, x == 0.0)', 6291454],
  [list(map(object)), 'self.all(x, x["y"].required == "z")', 7340027],
  [list({ 'x-kubernetes-int-or-string': true }), 'self[0] == 5', 3],
  [list(list(number)), 'self[0][0] == -1.0', 3],
  [list(map(number)), 'self.all(x, x.y == 25.2)', 6291452],
  [list(map(number)), 'self[0].x > 2.0', 4],
  [string, "self.find('[0-9]+') == ''", 629147],
  [list(string), "self.join(' ') == 'aa bb'", 329853068905],
  [list(string), 'self.isSorted() == true', 329854432052],
  [string, "self.lowerAscii() == 'lower!'", 314575],
  [map({ type: 'integer' }), 'oldSelf.size() == self.size()', 5],
  [map({ type: 'string', format: 'date-time' }), 'self["a"] == self["b"]', 8],
  [object, 'type(self) == type(self)', 5],
  [{ ...string, maxLength: 300 }, "url(self).getHostname().matches('^[a-z]+$')", 364],
  [{ ...string, maxLength: 300 }, "url(self).getEscapedPath().matches('^/[a-z]+$')", 1205],
];

t.test('rules are estimated to cost what they cost the original', async (t) => {
  for (const [schema, rule, expected] of cases)
    t.equal(cost(schema, rule), expected, `${rule} ${JSON.stringify(schema)}`);
});

t.test("an object's name has at most 253 characters, or what its schema allows", async (t) => {
  const bytes = (schema: object, name: string) => sizesWithin(schema, true)(['metadata', name]);
  t.same([bytes(object, 'name'), bytes(object, 'generateName')], [4 * 253, 4 * 252]);
  const metadata = { type: 'object', properties: { name: { ...string, maxLength: 10 } } };
  t.equal(bytes({ type: 'object', properties: { metadata } }, 'name'), 40);
});

t.test('a set equals a list of its elements in any order, but none that repeats one', async (t) => {
  const set = celValue([1, 2], list({ type: 'integer' }, { 'x-kubernetes-list-type': 'set' }));
  t.same([equal(set, [2n, 1n]), equal(set, [1n, 1n])], [true, false]);
});
