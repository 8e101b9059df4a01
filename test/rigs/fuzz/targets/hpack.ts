import { encodeHeaders, HpackDecoder, HpackError } from '../../../../daemon/transport/http2/hpack.ts';
import { chunked, chunksOf, refusing } from '../inputs.ts';

export const seeds = [
  chunked(0, encodeHeaders({ ':method': 'GET', ':path': '/api', accept: 'application/json' })),
  // RFC 7541, C.4: Huffman codes and the dynamic table.
  chunked(17, Buffer.from('828684418cf1e3c2e5f23a6ba0ab90f4ff828684be5886a8eb10649cbf', 'hex')),
];

export function fuzz(data: Buffer): void {
  const decoder = new HpackDecoder();
  refusing([HpackError], () => {
    for (const block of chunksOf(data)) decoder.decode(block);
  });
}
