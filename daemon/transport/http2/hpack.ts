import { BoundedCache, cacheBytes } from '../../lib/bounded-cache.ts';
import { type Field, field, type Headers, headersOf } from './headers.ts';
import { huffmanLengths, staticTable } from './hpack-tables.ts';

/** The other side's headers cannot be read; nothing that follows on the connection can be, either. */
export class HpackError extends Error {
  override readonly name = 'HpackError';
}

const shortestCode = 5;
const longestCode = 30;
const endOfString = 256;

/** For each length: the first code of it, and where its bytes begin in `huffmanSymbols`. */
const firstCode: number[] = [];
const firstSymbol: number[] = [];
const huffmanSymbols: number[] = [];
for (let length = 0, code = 0; length <= longestCode + 1; length++) {
  firstCode.push(code);
  firstSymbol.push(huffmanSymbols.length);
  for (let symbol = 0; symbol <= endOfString; symbol++)
    if (huffmanLengths[symbol] === length) huffmanSymbols.push(symbol);
  code = (code + huffmanSymbols.length - firstSymbol[length]!) * 2;
}

/** By the next 8 bits: the byte whose code they begin with, or -1 if that code is longer. Tokens and paths have few longer ones. */
const shortCodes = new Int16Array(256).fill(-1);
for (const [index, symbol] of huffmanSymbols.entries()) {
  const length = huffmanLengths[symbol]!;
  const code = firstCode[length]! + index - firstSymbol[length]!;
  if (length <= 8) shortCodes.fill(symbol, code << (8 - length), (code + 1) << (8 - length));
}

/** Returns the 8 bits from that bit on. Those past the end are ones. */
function bitsAt(bytes: Uint8Array, bit: number): number {
  const at = bit >>> 3;
  const pair = ((at < bytes.length ? bytes[at]! : 0xff) << 8) | (at + 1 < bytes.length ? bytes[at + 1]! : 0xff);
  return (pair >>> (8 - (bit & 7))) & 0xff;
}

/** Every sequence of 30 bits begins with a code. */
function longSymbolAt(bytes: Uint8Array, bit: number): number {
  for (let length = 9, code = bitsAt(bytes, bit); ; length++) {
    code = code * 2 + (bitsAt(bytes, bit + length - 1) >>> 7);
    const index = firstSymbol[length]! + code - firstCode[length]!;
    if (index < firstSymbol[length + 1]!) return huffmanSymbols[index]!;
  }
}

export function decodeHuffman(bytes: Uint8Array): string {
  const end = 8 * bytes.length;
  const out = Buffer.allocUnsafe(Math.floor(end / shortestCode));
  let length = 0;
  for (let bit = 0; bit < end;) {
    const next = bitsAt(bytes, bit);
    // The last byte is padded with ones.
    if (next === 0xff && end - bit < 8) break;
    const symbol = shortCodes[next]! >= 0 ? shortCodes[next]! : longSymbolAt(bytes, bit);
    bit += huffmanLengths[symbol]!;
    if (bit > end) throw new HpackError('a Huffman-coded HTTP/2 header is padded wrongly');
    if (symbol === endOfString) throw new HpackError('a Huffman-coded HTTP/2 header contains the end-of-string symbol');
    out[length++] = symbol;
  }
  return out.toString('latin1', 0, length);
}

/** Bytes an entry of the table counts for, as RFC 7541 says. */
const entryBytes = ({ name, value }: Field) => name.length + value.length + 32;

const maxTableBytes = 4096;
/** Bytes the fields of one block may have when they are read: a few bytes can name a long entry of the table again and again. */
export const maxHeaderBytes = 64 * 1024;

const staticFields = staticTable.map(([name, value]) => field(name, value));

/** Reads the header blocks of one side of one connection, in their order. */
export class HpackDecoder {
  readonly #dynamic: Field[] = [];
  #bytes = 0;
  #limit = maxTableBytes;
  #block: Buffer = Buffer.alloc(0);
  #at = 0;
  /** The decoded fields of the last header block. They are reused for an identical block, unless it changed the table. */
  #fields: Field[] = [];
  #changed = true;

  /** Undefined: the fields make no message, which is the matter of one stream. Throws HpackError. */
  decode(block: Buffer): Headers | undefined {
    if (this.#changed || !block.equals(this.#block)) this.#fields = this.#read(block);
    return headersOf(this.#fields);
  }

  #read(block: Buffer): Field[] {
    this.#block = block;
    this.#at = 0;
    this.#changed = false;
    while (((block[this.#at] ?? 0) & 0xe0) === 0x20) this.#resize();
    const fields: Field[] = [];
    let bytes = 0;
    while (this.#at < block.length) {
      const next = this.#field();
      bytes += entryBytes(next);
      if (bytes > maxHeaderBytes) throw new HpackError('too many headers');
      fields.push(next);
    }
    return fields;
  }

  #resize(): void {
    this.#limit = this.#integer(5);
    if (this.#limit > maxTableBytes) throw new HpackError('the header table is resized beyond its limit');
    this.#evict();
  }

  #field(): Field {
    const first = this.#block[this.#at]!;
    if (first >= 0x80) return this.#entry(this.#integer(7));
    if (first < 0x20) return this.#literal(4);
    if (first < 0x40) throw new HpackError('the table is resized after a field');
    const added = this.#literal(6);
    this.#dynamic.unshift(added);
    this.#bytes += entryBytes(added);
    this.#evict();
    return added;
  }

  #literal(prefix: number): Field {
    const index = this.#integer(prefix);
    const name = index === 0 ? this.#string() : this.#entry(index).name;
    return field(name, this.#string());
  }

  #entry(index: number): Field {
    const entry =
      index <= staticFields.length ? staticFields[index - 1] : this.#dynamic[index - staticFields.length - 1];
    if (entry === undefined) throw new HpackError(`the HPACK table has no header ${index}`);
    return entry;
  }

  #evict(): void {
    this.#changed = true;
    while (this.#bytes > this.#limit) this.#bytes -= entryBytes(this.#dynamic.pop()!);
  }

  #integer(prefix: number): number {
    const most = (1 << prefix) - 1;
    let value = this.#byte() & most;
    if (value < most) return value;
    for (let shift = 0; ; shift += 7) {
      const byte = this.#byte();
      value += (byte & 0x7f) * 2 ** shift;
      if (byte < 0x80) return value;
      if (shift > 21) throw new HpackError('an HPACK integer is too large');
    }
  }

  #byte(): number {
    const byte = this.#block[this.#at++];
    if (byte === undefined) throw new HpackError('an HTTP/2 header block ends inside a field');
    return byte;
  }

  #string(): string {
    const huffman = (this.#block[this.#at] ?? 0) >= 0x80;
    const length = this.#integer(7);
    const end = this.#at + length;
    if (end > this.#block.length) throw new HpackError('an HTTP/2 header block ends inside a string');
    const start = this.#at;
    this.#at = end;
    return huffman ? decodeHuffman(this.#block.subarray(start, end)) : this.#block.toString('latin1', start, end);
  }
}

// The encoder builds its output as a string with one character for each byte.

function integer(prefix: number, value: number): string {
  const most = (1 << prefix) - 1;
  if (value < most) return String.fromCharCode(value);
  let text = String.fromCharCode(most);
  let rest = value - most;
  for (; rest >= 0x80; rest >>>= 7) text += String.fromCharCode((rest & 0x7f) | 0x80);
  return text + String.fromCharCode(rest);
}

const literal = (text: string): string => integer(7, text.length) + text;

/** Servers whose answers are passed on choose names, too. */
const encodedNames = new BoundedCache<string>(cacheBytes.small);

function encodedName(name: string): string {
  let encoded = encodedNames.get(name);
  if (encoded === undefined) {
    const lower = name.toLowerCase();
    const index = staticTable.findIndex((entry) => entry[0] === lower) + 1;
    encoded = integer(4, index) + (index === 0 ? literal(lower) : '');
    encodedNames.set(name, encoded, encoded.length);
  }
  return encoded;
}

/** Names in any case; a list makes a field of each value. */
export type OutgoingHeaders = Readonly<Record<string, string | number | readonly string[]>>;

/** A header block that leaves the other side's table as it is, so that it means the same every time it is sent. */
export function encodeHeaders(...parts: readonly OutgoingHeaders[]): Buffer {
  let text = '';
  for (const headers of parts) {
    for (const name in headers) {
      const value = headers[name]!;
      if (typeof value !== 'object') text += encodedName(name) + literal(String(value));
      else for (const each of value) text += encodedName(name) + literal(each);
    }
  }
  return Buffer.from(text, 'latin1');
}
