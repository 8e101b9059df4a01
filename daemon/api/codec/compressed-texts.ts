import { brotliCompressSync, brotliDecompressSync, constants } from 'node:zlib';
import { type ByteText, bytesOf, byteTextOf, joinBytes } from './byte-text.ts';

const fastest = { params: { [constants.BROTLI_PARAM_QUALITY]: 0, [constants.BROTLI_PARAM_LGWIN]: 18 } };

interface Block {
  readonly compressed: ByteText;
}

const maxCachedBlocks = 64;
/** For a pass over many texts. The next full garbage collection frees it. */
let cache = new WeakRef(new Map<Block, Buffer>());

function decompress(block: Block): Buffer {
  const cached = cache.deref() ?? new Map<Block, Buffer>();
  let plain = cached.get(block);
  if (plain === undefined) {
    plain = brotliDecompressSync(bytesOf(block.compressed));
    if (cached.size === maxCachedBlocks) cached.delete(cached.keys().next().value!);
    cache = new WeakRef(cached.set(block, plain));
  }
  return plain;
}

/** A part of a compressed block. The block stays in memory as long as any of its parts. */
export class CompressedText {
  readonly #block: Block;
  readonly #start: number;
  readonly #end: number;

  constructor(block: Block, start: number, end: number) {
    this.#block = block;
    this.#start = start;
    this.#end = end;
  }

  read(): ByteText {
    return decompress(this.#block).toString('latin1', this.#start, this.#end);
  }
}

/** Compresses one text into a buffer. `bytes`: the buffer's length. */
export function compressOutsideHeap(text: ByteText): { readonly bytes: number; readonly read: () => ByteText } {
  // A copy: zlib may return a view of a much larger buffer.
  const compressed = Buffer.from(brotliCompressSync(bytesOf(text), fastest));
  const options = { chunkSize: Math.max(text.length + 1, constants.Z_MIN_CHUNK) };
  return { bytes: compressed.length, read: () => byteTextOf(brotliDecompressSync(compressed, options)) };
}

/** Compresses texts as one block, which stores what they have in common once. */
export function compressTogether(texts: readonly ByteText[]): CompressedText[] {
  const length = texts.reduce((sum, text) => sum + text.length, 0);
  const block = { compressed: byteTextOf(brotliCompressSync(joinBytes(texts, length), fastest)) };
  let end = 0;
  return texts.map((text) => {
    end += text.length;
    return new CompressedText(block, end - text.length, end);
  });
}
