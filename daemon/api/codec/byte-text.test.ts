import * as fc from 'fast-check';
import t from 'tap';
import { bytesOf, byteText, byteTextOf, joinBytes, readByteText } from './byte-text.ts';

const anyText = fc.oneof(fc.string(), fc.string({ unit: 'binary' }), fc.constant('Ünï • 木'));

t.test('a byte text is the UTF-8 of its text, a character for each byte', async (t) => {
  await fc.assert(
    fc.property(anyText, (text) => {
      const utf8 = Buffer.from(text);
      const bytes = byteText(text);
      t.ok(bytesOf(bytes).equals(utf8));
      t.equal(bytes, byteTextOf(utf8));
      t.equal(readByteText(bytes), utf8.toString());
    }),
  );
});

t.test('texts and bytes are joined in order', async (t) => {
  await fc.assert(
    fc.property(fc.array(fc.tuple(anyText, fc.boolean())), (parts) => {
      const given = parts.map(([text, asBytes]) => (asBytes ? Buffer.from(text) : byteText(text)));
      const length = given.reduce((sum, part) => sum + part.length, 0);
      t.equal(joinBytes(given, length).toString(), Buffer.from(parts.map(([text]) => text).join('')).toString());
    }),
  );
});
