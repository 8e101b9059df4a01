import * as fc from 'fast-check';
import t from 'tap';
import { field } from './headers.ts';
import { decodeHuffman, encodeHeaders, HpackDecoder, HpackError } from './hpack.ts';
import { huffmanLengths } from './hpack-tables.ts';

const hex = (text: string) => Buffer.from(text.replaceAll(' ', ''), 'hex');

t.test('the examples of RFC 7541: requests on one connection, in Huffman’s code (C.4)', async (t) => {
  const decoder = new HpackDecoder();
  const first = { ':method': 'GET', ':scheme': 'http', ':path': '/', ':authority': 'www.example.com' };
  t.strictSame({ ...decoder.decode(hex('8286 8441 8cf1 e3c2 e5f2 3a6b a0ab 90f4 ff')) }, first);
  t.strictSame({ ...decoder.decode(hex('8286 84be 5886 a8eb 1064 9cbf')) }, { ...first, 'cache-control': 'no-cache' });
  t.strictSame(
    { ...decoder.decode(hex('8287 85bf 4088 25a8 49e9 5ba9 7d7f 8925 a849 e95b b8e8 b4bf')) },
    { ...first, ':scheme': 'https', ':path': '/index.html', 'custom-key': 'custom-value' },
  );
  // The same block again means something else now that the table has moved.
  t.strictSame({ ...decoder.decode(hex('be')) }, { 'custom-key': 'custom-value' });
});

t.test('what is encoded is decoded, again and again', async () => {
  const name = fc.stringMatching(/^[a-z][a-z0-9-]{0,40}$/).filter((text) => field(text, '').isAllowed);
  const value = fc.stringMatching(/^[ -~]{0,300}$/);
  const decoder = new HpackDecoder();
  await fc.assert(
    fc.property(fc.dictionary(name, value, { maxKeys: 8 }), (headers) => {
      const block = encodeHeaders({ ':status': '200', ...headers });
      for (let again = 0; again < 2; again++) {
        const decoded = decoder.decode(block);
        for (const [key, text] of Object.entries(headers)) if (decoded?.[key] !== text) return false;
      }
      return decoder.decode(block)?.[':status'] === '200';
    }),
  );
});

t.test('whatever comes is decoded or refused', async (t) => {
  await fc.assert(
    fc.property(fc.array(fc.uint8Array({ maxLength: 40 }), { maxLength: 10 }), (blocks) => {
      const decoder = new HpackDecoder();
      try {
        for (const block of blocks) decoder.decode(Buffer.from(block));
      } catch (error) {
        if (!(error instanceof HpackError)) throw error;
      }
    }),
    { numRuns: 2000 },
  );
  t.throws(() => decodeHuffman(hex('ffff ffff')), HpackError);
  t.throws(() => new HpackDecoder().decode(hex('c0')), /no header 64/);
  t.throws(() => new HpackDecoder().decode(hex('3fff ff7f')), /table/);
  // A long entry is added to the table (as field 62), then named a thousand times with a byte each.
  const long = Buffer.concat([hex('40 01 61 7f d9 1e'), Buffer.alloc(4000, 'x'), Buffer.alloc(1000, 0xbe)]);
  t.throws(() => new HpackDecoder().decode(long), /too many headers/);
});

t.test('any bytes in Huffman’s code are decoded, unless their padding is wrong', async (t) => {
  const codes: string[] = [];
  let share = 0;
  for (const [symbol, bits] of [...huffmanLengths.entries()].sort((a, b) => a[1] - b[1])) {
    codes[symbol] = (share * 2 ** bits).toString(2).padStart(bits, '0');
    share += 2 ** -bits;
  }
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 60, size: 'max' }), (bytes) => {
      const octets = `${Array.from(bytes, (byte) => codes[byte]).join('')}1111111`.match(/.{8}/g) ?? [];
      const encoded = Buffer.from(octets.map((octet) => Number.parseInt(octet, 2)));
      return decodeHuffman(encoded) === Buffer.from(bytes).toString('latin1');
    }),
  );
  for (const wrong of ['18', '1e', '1fff', 'ff']) t.throws(() => decodeHuffman(hex(wrong)), /padded wrongly/, wrong);
});
