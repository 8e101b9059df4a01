import t from 'tap';
import { goJson, goQuoted } from './go-value.ts';

t.test('texts and values as Go prints them', async (t) => {
  t.equal(goQuoted('a "b" \\ ü 😀'), '"a \\"b\\" \\\\ ü 😀"');
  t.equal(goQuoted('\x00\x07\v\n\x7f\u00a0\u200b\u{e0001}'), '"\\x00\\a\\v\\n\\x7f\\u00a0\\u200b\\U000e0001"');
  t.equal(goJson({ a: '<b> & "c"' }), '{"a":"\\u003cb\\u003e \\u0026 \\"c\\""}');
});
