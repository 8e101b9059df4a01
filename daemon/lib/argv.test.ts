import * as fc from 'fast-check';
import t from 'tap';
import { argv, commaList } from './argv.ts';

t.test('the template separates arguments, and values do not', async (t) => {
  t.strictSame(argv`-t ${'a b'} --size=${-1} ${'host'}:${'-x'} ${['c', 'd e']} ${[]} ${''}`, [
    ...['-t', 'a b', '--size=-1', 'host:-x', 'c', 'd e', ''],
  ]);
  t.strictSame(argv`${argv`-o ${'ro'}`} ${'source'}`, ['-o', 'ro', 'source'], 'a nested template keeps its options');
});

t.test('a value is never an option', async (t) => {
  const builders = [
    () => argv`${'-V'}`,
    () => argv`-- ${['a', '-V']}`,
    () => argv`${''}${'-V'}`,
    () => argv`${'-V'}:/x`,
  ];
  for (const build of builders) t.throws(build, { message: /^"-V" would be read as an option/ });
  t.throws(() => argv`--name=${'a\0b'}`, { message: /zero byte/ });
  const text = fc.string({ unit: fc.constantFrom('-', ' ', '\n', 'a', '=', '"') });
  await fc.assert(
    fc.property(text, text, (value, operand) => {
      const build = () => argv`--name=${value} ${operand}`;
      if (operand.startsWith('-')) t.throws(build, { message: /as an option/ });
      else t.strictSame(build(), [`--name=${value}`, operand]);
    }),
    { numRuns: 50 },
  );
});

t.test('an item of a list is never two', async (t) => {
  t.equal(commaList(['ro', 'size=1']), 'ro,size=1');
  t.throws(() => commaList(['ro', 'size=1,suid']), { message: /^"size=1,suid" would be read as several options/ });
});
