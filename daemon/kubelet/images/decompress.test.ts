import { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { zstdCompressSync } from 'node:zlib';
import t from 'tap';
import { decompressed } from './decompress.ts';

t.test('zstd is decompressed when a skippable frame precedes each frame, as pzstd writes it', async (t) => {
  const skippable = Buffer.from('502a4d18040000000c000000', 'hex');
  const bytes = Buffer.concat([skippable, zstdCompressSync('one'), skippable, zstdCompressSync('two')]);
  t.equal(await text(decompressed(Readable.from([bytes]))), 'onetwo');
  await t.rejects(text(decompressed(Readable.from([bytes.subarray(0, -1)]))), /unexpected end/);
});
