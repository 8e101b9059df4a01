import * as fc from 'fast-check';
import t from 'tap';
import {
  canonicalQuantity,
  milliOf,
  parseQuantity,
  Quantity,
  QuantityError,
  tryParseQuantity,
  unitsOf,
} from './quantity.ts';

t.test('canonical form', async (t) => {
  const cases: Record<string, string> = {
    '0': '0',
    '0Mi': '0',
    '-0': '0',
    '1000m': '1',
    '0.5': '500m',
    '.5': '500m',
    '1.': '1',
    '+7': '7',
    '100m': '100m',
    '1500m': '1500m',
    '1024': '1024',
    '1024Ki': '1Mi',
    '1.5Gi': '1536Mi',
    '0.5Ki': '512',
    '100Ki': '100Ki',
    '1000Ki': '1000Ki',
    '512Mi': '512Mi',
    '1e3': '1e3',
    '1E3': '1e3',
    '10e2': '1e3',
    '1e2': '100',
    '1E': '1E',
    '1000000': '1M',
    '123000': '123k',
    '0.1n': '1n',
    '-0.1n': '-1n',
    '1.1Ki': '1126400m',
    '9223372036854775807': '9223372036854775807',
    '9223372036854775808': '9223372036854775807',
    '1e400': '9223372036854775807',
    '1e-400': '1e-9',
    '00012': '12',
    '5u': '5u',
    '0.001Mi': '1048576m',
    '-1500m': '-1500m',
  };
  for (const [text, want] of Object.entries(cases)) {
    t.equal(canonicalQuantity(text), want, text);
  }
});

t.test('text that is no quantity', async (t) => {
  const format = /^quantities must match the regular expression/;
  const cases: Record<string, RegExp> = {
    '': format,
    abc: format,
    m: format,
    '1.2.3': format,
    '1 Gi': format,
    '1x': format,
    '.': /^unable to parse numeric part of quantity$/,
    '-': /^unable to parse numeric part of quantity$/,
    '1mm': /^unable to parse quantity's suffix$/,
    '1K': /^unable to parse quantity's suffix$/,
    '1e': /^unable to parse quantity's suffix$/,
    '1Ki5': /^unable to parse quantity's suffix$/,
  };
  for (const [text, want] of Object.entries(cases)) {
    t.throws(() => parseQuantity(text), { name: 'QuantityError', message: want }, text);
    t.equal(tryParseQuantity(text), undefined);
  }
  t.ok(new QuantityError('x') instanceof Error);
});

t.test('values round away from zero', async (t) => {
  t.equal(unitsOf('1500m'), 2);
  t.equal(unitsOf('-1500m'), -2);
  t.equal(unitsOf(undefined), 0);
  t.equal(milliOf('0.1u'), 1);
  t.equal(milliOf('2'), 2000);
  t.equal(unitsOf('1Gi'), 2 ** 30);
  t.equal(parseQuantity('1234567n').roundUp(-3).toString(), '2m');
});

t.test('sums keep the notation of the first that is not zero', async (t) => {
  t.equal(parseQuantity('0').add(parseQuantity('1Gi')).toString(), '1Gi');
  t.equal(parseQuantity('1Gi').add(parseQuantity('1G')).toString(), '2073741824');
  t.equal(parseQuantity('1G').add(parseQuantity('1Gi')).toString(), '2073741824');
  t.equal(parseQuantity('2').sub(parseQuantity('500m')).toString(), '1500m');
  t.equal(Quantity.ofMilli(250).toString(), '250m');
});

const anyQuantity = fc
  .tuple(
    fc.bigInt({ min: -(10n ** 17n), max: 10n ** 17n }),
    fc.constantFrom<'DecimalSI' | 'BinarySI' | 'DecimalExponent'>('DecimalSI', 'BinarySI', 'DecimalExponent'),
    fc.constantFrom(1n, 1_000n, 1_000_000_000n, 1024n * 1_000_000_000n),
  )
  .map(([amount, format, unit]) => new Quantity(amount * unit, format))
  .filter(
    (quantity) => quantity.nanos <= (2n ** 63n - 1n) * 10n ** 9n && quantity.nanos >= -(2n ** 63n - 1n) * 10n ** 9n,
  );

t.test('properties', async () => {
  await fc.assert(
    fc.property(anyQuantity, (quantity) => {
      const again = parseQuantity(quantity.toString());
      // A binary quantity that no suffix fits is written without one, and is read back as a decimal one: 3125000, then 3125k.
      const stable = quantity.format === 'BinarySI' || again.toString() === quantity.toString();
      return again.nanos === quantity.nanos && stable && parseQuantity(again.toString()).equals(quantity);
    }),
  );
  await fc.assert(
    fc.property(anyQuantity, anyQuantity, anyQuantity, (a, b, c) => {
      const associative = a
        .add(b)
        .add(c)
        .equals(a.add(b.add(c)));
      const inverse = a.add(b).sub(b).equals(a);
      const ordered = Math.sign(a.compare(b)) === a.sub(b).sign;
      return associative && inverse && ordered && a.add(b).equals(b.add(a));
    }),
  );
  await fc.assert(
    fc.property(anyQuantity, (quantity) => {
      const back = Quantity.of(quantity.value());
      const distance = back.sub(quantity).nanos * BigInt(quantity.sign);
      return distance >= 0n && distance < 10n ** 9n;
    }),
  );
});
