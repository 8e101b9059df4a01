import t from 'tap';
import { numberText, parseWritten, stringifyWritten } from './written-numbers.ts';

t.test('numbers that say more than their value keep their text', async (t) => {
  const text =
    '{"a":1.0,"b":[1,1.5,-2e3,{"c":1E400}],"d":"x: 1.0, \\"","e":99999999999999999999,"f":1734523456789012345}';
  const value = parseWritten(text) as { a: unknown; b: unknown[]; d: string; e: unknown; f: unknown };
  t.equal(numberText(value.a), '1.0');
  t.same(value.b.slice(0, 2), [1, 1.5]);
  t.equal(numberText(value.b[2]), '-2e3');
  t.equal(value.d, 'x: 1.0, "');
  t.equal(numberText(value.e), '99999999999999999999');
  t.equal(value.f, 1734523456789012345n);
  t.equal(stringifyWritten({ a: value.a, b: value.b }), '{"a":1.0,"b":[1,1.5,-2e3,{"c":1E400}]}');
  t.throws(() => parseWritten(text, (number) => new Error(`${number} is too large`)), {
    message: '1E400 is too large',
  });
});

t.test('other texts are read once', async (t) => {
  const text = '{"image":"a:1.0","port":80,"share":0.25,"pod":"10.0.0.1","long":"12345678901234567890"}';
  t.same(parseWritten(text), JSON.parse(text));
  t.throws(() => parseWritten('{"a":1.}'), SyntaxError);
});
