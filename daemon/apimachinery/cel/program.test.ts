import * as fc from 'fast-check';
import t from 'tap';
import { CostBudget, metered } from './cost.ts';
import { CelCompileError, CelCostError, CelRuntimeError } from './errors.ts';
import { fromCel, toCel } from './json-values.ts';
import { standardFunctions } from './library/standard.ts';
import { Program, tryCompile } from './program.ts';
import { dyn } from './types.ts';

const environment = {
  variables: new Map([['self', dyn]]),
  message: (name: string) => ({ name, of: [], field: () => dyn }),
};
const evaluate = (expression: string, self: unknown = null) =>
  new Program(expression, environment).evaluate({ self: toCel(self) });

const true_: readonly (readonly [string, unknown?])[] = [
  ['self.a + 1 == 3', { a: 2 }],
  ['self.list.all(x, x > 0) && self.list.exists_one(x, x == 2)', { list: [1, 2, 3] }],
  ['has(self.a) && !has(self.b)', { a: 1 }],
  [
    'has(self.list[0].a) && !has(self.list[0].b) && has(self.list.filter(x, x.a > 1)[0].a)',
    { list: [{ a: 1 }, { a: 2 }] },
  ],
  ['!has(self.?b.c) && has(self.?a.c) && !has((self.a).d) && has({"x": 1}.x)', { a: { c: 1 } }],
  ['self.list.all(x, has(x.m["k"].n) ? x.m["k"].n == 1 : true)', { list: [{ m: { k: { n: 1 } } }, { m: { k: {} } }] }],
  ['self.slice(1, 3) == [1, 2] && self.sort() == [1, 2, 3] && self.reverse() == [2, 1, 3]', [3, 1, 2]],
  ['[1, 2, 1].distinct() == [1, 2] && [[[1]], [[2], [3]]].flatten(2) == [1, 2, 3] && lists.range(3) == [0, 1, 2]'],
  ['self.sortBy(x, x.n).map(x, x.n) == ["a", "b"]', [{ n: 'b' }, { n: 'a' }]],
  ['self.?b.orValue(5) == 5', { a: 1 }],
  ['self.list.sum() == 6 && self.list.max() == 3 && self.list.min() == 1', { list: [1, 2, 3] }],
  ['self.list.isSorted() && self.list.indexOf(2) == 1 && self.list.lastIndexOf(9) == -1', { list: [1, 2, 3] }],
  ['sets.contains(self, [1]) && sets.equivalent(self, [2, 1, 1]) && !sets.intersects(self, [3])', [1, 2]],
  ['self.find("[0-9]+") == "12" && self.findAll("[a-z]+") == ["a", "b"]', 'a12b'],
  ['self.replace("a", "x") == "xbx" && self.charAt(1) == "b"', 'aba'],
  ['"%s has %d of %.2f".format(["it", 3, 1.5]) == "it has 3 of 1.50"'],
  [
    'quantity("1Gi").isGreaterThan(quantity("1G")) && quantity("500m").add(quantity("0.5")) == quantity("1") && quantity("1.5k").asInteger() == 1500',
  ],
  ['isQuantity("1k") && !isQuantity("x") && quantity("50k").compareTo(quantity("50000")) == 0'],
  ['url("https://a.b:8080/x?y=1").getHost() == "a.b:8080" && url("https://a.b:8080/x?y=1").getQuery()["y"] == ["1"]'],
  ['isURL("http://x") && !isURL("x y")'],
  ['ip("10.1.2.3").family() == 4 && ip("::1").isLoopback() && !isIP("10.1.2")'],
  ['cidr("10.0.0.0/8").containsIP("10.1.2.3") && cidr("10.0.0.0/8").containsCIDR("10.1.0.0/16")'],
  ['cidr("fd00::/8").prefixLength() == 8 && isCIDR("1.2.3.0/24")'],
  ['self.matches("(?i)^ABC") && matches(self, "^[[:alpha:]]+$") && "matches(".size() == 8', 'abc'],
  ['string(timestamp("2024-01-02T03:04:05Z")) == "2024-01-02T03:04:05Z" && string(duration("90s")) == "90s"'],
  ['self.all(i, v, v >= i) && self.exists(i, v, i == 1 && v == 5) && self.exists_one(v, v == 5)', [1, 5]],
  ['self.transformList(i, v, i > 0, v * 2) == [10] && self.transformMap(i, v, string(v))[1] == "5"', [1, 5]],
  ['self.transformMap(k, v, v + 1) == {"a": 2} && self.transformMapEntry(k, v, {k + "x": v}) == {"ax": 1}', { a: 1 }],
  ['self.existsOne(k, v, v == 1) && self.all(k, v, k in ["a"]) && !self.exists(k, v, v > 1)', { a: 1 }],
  ['self.?a.optMap(x, x + 1).orValue(0) == 2 && !self.?b.optFlatMap(x, optional.of(x)).hasValue()', { a: 1 }],
  ['!optional.ofNonZeroValue("").hasValue() && optional.ofNonZeroValue(3).value() == 3'],
  [
    'format.dns1123Label().validate("Ab").value().size() == 1 && !format.uuid().validate("x").value().isSorted() == false',
  ],
  ['!format.named("labelValue").value().validate("a.b").hasValue() && !format.named("none").hasValue()'],
  ['semver("1.10.0").isGreaterThan(semver("1.9.9")) && semver("1.0.0-rc.1").isLessThan(semver("1.0.0"))'],
  ['semver("v1.02", true) == semver("1.2.0") && !isSemver("1.2") && semver("3.2.1").minor() == 2'],
  ['cidr("10.1.2.3/8").masked() == cidr("10.0.0.0/8") && ip.isCanonical("::1") && !ip.isCanonical("::01")'],
  ['cidr("10.0.0.0/8").isMask() && !cidr("10.0.0.1/8").isMask() && cidr("::1/128").isMask()'],
  ['self.includes(2) && !self.includes(3) && "ab".includes("ab") && !"ab".includes("a")', [1, 2]],
  ['quantity("1") == quantity("1000m") && strings.quote("a") == "\\"a\\""'],
  ['duration("90s") > duration("1m") && timestamp("2024-01-02T03:04:05Z").getFullYear() == 2024'],
];

t.test('the libraries that Kubernetes adds', async (t) => {
  for (const [expression, self] of true_) t.equal(evaluate(expression, self), true, expression);
});

t.test('what does not compile is told with its place', async (t) => {
  const failure = (expression: string) => {
    try {
      new Program(expression, environment);
    } catch (error) {
      if (error instanceof CelCompileError) return error.message;
      throw error;
    }
    return '';
  };
  t.equal(
    failure('self.a && other'),
    "ERROR: <input>:1:11: undeclared reference to 'other'\n | self.a && other\n | ..........^",
  );
  t.match(failure('self.'), /^ERROR: <input>:1:/);
  t.match(failure('has(self)'), 'ERROR: <input>:1:5: invalid argument to has() macro');
  t.match(failure('1 + "a"'), "ERROR: <input>:1:3: found no matching overload for '_+_' applied to '(int, string)'");
});

t.test('what fails on a value is an error of its own kind', async (t) => {
  t.throws(() => evaluate('self.b > 1', { a: 1 }), new CelRuntimeError('no such key: b'));
  t.throws(
    () => evaluate('self.slice(1, 3) == self', [1]),
    new CelRuntimeError('cannot slice(1, 3), list is length 1'),
  );
  t.throws(
    () => evaluate('self.sort() == self', [1, 'a']),
    new CelRuntimeError('list elements must have the same type'),
  );
  t.throws(() => evaluate('has(self.b.c)', { a: 1 }), new CelRuntimeError('no such key: b'));
  t.throws(() => evaluate('self[3] == 1', [1]), new CelRuntimeError('index out of bounds: 3'));
});

t.test('an expression ends at the limit of what it may cost, whatever is around it', async (t) => {
  const many = Array.from({ length: 1500 }, (_, index) => index);
  t.equal(evaluate('self.all(a, a >= 0)', many), true);
  t.throws(() => evaluate('lists.range(1000000000).size() > 0'), new CelCostError());
  const square = 'self.all(a, self.all(b, a + b >= 0))';
  t.throws(() => evaluate(square, many), new CelCostError());
  t.throws(() => evaluate(`${square} || true`, many), new CelCostError());
  t.equal(evaluate(square, many.slice(0, 100)), true, 'each evaluation starts anew');
});

t.test('messages are maps, and what is optional and not there is left out', async (t) => {
  const json = (expression: string) => metered(() => fromCel(evaluate(expression, { a: 'x', n: 1 })));
  t.strictSame(json('Object{spec: Object.spec{replicas: self.n + 1, names: ["a, b: {"]}}'), {
    spec: { replicas: 2, names: ['a, b: {'] },
  });
  t.strictSame(json('Object{?spec: self.?b, ?status: self.?a}'), { status: 'x' });
  t.strictSame(json('[self.n, ?self.?a, ?self.?b]'), [1, 'x']);
  t.strictSame(json("{'is': self.n, ?'a': self.?a, ?'b': self.?b}"), { is: 1, a: 'x' });
});

t.test('what doubles ends at the limit too, long before the heap is full', async (t) => {
  const doubled = (first: string, step: string) => `[${first}]${`.map(x, ${step})`.repeat(60)}`;
  const costly = [
    doubled('[1]', 'x + x'),
    doubled('"a"', 'x + x'),
    doubled('"aa"', 'x.replace("a", x)'),
    doubled('"a"', '"%s%s".format([x, x])'),
    doubled('"a"', '[x, x].join()'),
    `${doubled('dyn(1)', 'dyn([x, x])')}.flatten(60)`,
    `${doubled('dyn(1)', 'dyn([x, x])')} == ${doubled('dyn(1)', 'dyn([x, x])')}`,
    `"%s".format(${doubled('dyn(1)', 'dyn([x, x])')})`,
  ];
  for (const expression of costly) t.throws(() => evaluate(expression), new CelCostError(), expression.slice(0, 50));
});

t.test('an expression ends when its time is over, however few steps it has taken', async (t) => {
  const program = new Program('lists.range(1000).all(a, "a".matches("a{" + string(a) + "}") || true)', environment);
  const budget = new CostBudget(undefined, 1);
  t.throws(() => program.evaluate({}, budget), new CelCostError());
  t.ok(budget.isSpent);
  t.equal(evaluate('lists.range(1000).all(a, a >= 0)'), true, 'the next has its own time');
});

t.test('what is too deep or too large is refused, not tried', async (t) => {
  const growing = `[1]${'.map(x, {x: x})'.repeat(60)}`;
  for (const expression of [
    '('.repeat(9000),
    `1${' + 1'.repeat(9000)}`,
    `self${'.a'.repeat(9000)}`,
    ' '.repeat(100_001),
    growing,
  ])
    t.type(tryCompile(expression, environment), CelCompileError, expression.slice(0, 20));
  t.equal(evaluate(`true${' && true'.repeat(9000)}`), true);
});

t.test('any expression yields a value or an error of CEL', async (t) => {
  const names = [...standardFunctions().keys()].filter((name) => /^[a-z][\w.]*$/.test(name));
  const leaves =
    '0 -1 9223372036854775807 1u 1.5 (0.0/0.0) "" "é😀" "%s%.99f" "1s" "::1/8" b"\\xff" true null [] {} self'.split(
      ' ',
    );
  const others = [
    'duration("1s")',
    'timestamp(0)',
    'optional.none()',
    'quantity("1")',
    'url("/a")',
    'ip("::1")',
    'int',
  ];
  const { expression } = fc.letrec<{ expression: string }>((tie) => {
    const any = tie('expression').map((text) => `dyn(${text})`);
    const forms = [
      'A + B',
      'A - B',
      'A % B',
      'A < B',
      'A == B',
      'A in B',
      'A[B]',
      'A[?B]',
      '[A, B]',
      '{A: B}',
      '[?A]',
      'A.?a',
      'A || B',
    ];
    const loops = ['all', 'map', 'sortBy', 'optMap'].map((name) => `A.${name}(x, B)`);
    const calls = names.flatMap((name) => [
      `${name}(A)`,
      `${name}(A, B)`,
      `A.${name}()`,
      `A.${name}(B)`,
      `A.${name}(B, B)`,
    ]);
    const compiles = (form: string) => tryCompile(form.replace(/\b[AB]\b/g, 'self'), environment) instanceof Program;
    const form = fc.constantFrom(...[...forms, ...loops, 'A.transformMapEntry(k, v, B)', ...calls].filter(compiles));
    const composed = fc
      .tuple(form, any, any)
      .map(([text, a, b]) => text.replace(/\b[AB]\b/g, (name) => (name === 'A' ? a : b)));
    return { expression: fc.oneof({ maxDepth: 3 }, fc.constantFrom(...leaves, ...others), composed) };
  });
  const outcomes = new Set<string>();
  const run = (text: string, self: unknown) => {
    try {
      outcomes.add(typeof evaluate(text, self));
    } catch (error) {
      if (!(error instanceof CelRuntimeError)) throw error;
    }
  };
  await fc.assert(fc.property(expression, fc.jsonValue({ maxDepth: 2 }), run), { numRuns: 20_000 });
  t.same([...outcomes].sort(), ['bigint', 'boolean', 'number', 'object', 'string']);
});
