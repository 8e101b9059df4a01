import t from 'tap';
import { Program, tryCompile } from './program.ts';
import { objectType, typeNamed, typeText } from './types.ts';

const self = objectType('self', {
  text: 'string',
  count: 'int',
  part: 'double',
  any: 'dyn',
  names: 'list(string)',
  labels: 'map(string, string)',
  items: typeNamed('list', objectType('item', { name: 'string', size: 'int' })),
});
const seen = new Map([['self', self]]);

/** The type of an expression, or what is said of it: each place with its text. */
function told(expression: string): string {
  const program = tryCompile(expression, { variables: seen });
  if (program instanceof Program) return typeText(program.type);
  return [...program.message.matchAll(/^ERROR: <input>:(.*)$/gm)].map(([, text]) => text).join(' | ');
}

const noOverload = (name: string, on: string) => `found no matching overload for '${name}' applied to '${on}'`;

const table: readonly (readonly [string, string])[] = [
  ['self.count < self.part', 'bool'],
  ['self.any == 1 && self.any == "a"', 'bool'],
  ['self.items.filter(x, x.size > 1).map(x, x.name)', 'list(string)'],
  ['self.labels.transformMap(k, v, v.size())', 'map(string, int)'],
  ['self.?labels["a"].orValue("")', 'string'],
  ['self.items.sortBy(x, x.size)[0].name + string(self.count)', 'string'],
  ['type(self.any) == int ? self.any < 5 : self.any == "5%"', 'bool'],
  ['[1, 2].sum() + [].size()', 'int'],
  ['{"a": [1]}', 'map(string, list(int))'],
  ['quantity("1").compareTo(quantity(self.text))', 'int'],
  ['self.text == 1', `1:11: ${noOverload('_==_', '(string, int)')}`],
  ['self.count == self.part', `1:12: ${noOverload('_==_', '(int, double)')}`],
  ['self.more.much', "1:5: undefined field 'more'"],
  ['self.text.much', "1:10: type 'string' does not support field selection"],
  ['one && self.text', "1:1: undeclared reference to 'one' | 1:12: expected type 'bool' but found 'string'"],
  ['self.names.all(x, x.much())', "1:25: undeclared reference to 'much'"],
  ['self.text.startsWith(1)', `1:21: ${noOverload('startsWith', 'string.(int)')}`],
  ['self.names.exists_one(x, x)', `1:22: ${noOverload('_?_:_', '(string, int, int)')}`],
  [
    'self.count.all(x, true)',
    "1:5: expression of type 'int' cannot be range of a comprehension (must be list, map, or dynamic)",
  ],
  ['[1, "a"]', "1:5: expected type 'int' but found 'string'"],
  [
    'self.text.matches("(") || duration("x") == duration("1s")',
    '1:19: invalid matches argument | 1:36: invalid duration argument',
  ],
];

t.test('expressions have the types, and the faults, that CEL gives them', async (t) => {
  for (const [expression, wanted] of table) t.equal(told(expression), wanted, expression);
});
