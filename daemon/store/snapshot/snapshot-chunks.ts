import { crc32c } from './crc32c.ts';

/** The chunks in which the native store hands out and takes in its whole state: `docs/internals/store-format.md`, "Snapshots". */

export interface SnapshotRecord {
  /** A change of a key, or what else there is to know. */
  readonly family: 'revisions' | 'meta';
  readonly key: Buffer;
  readonly value: Buffer;
}

export interface SnapshotHead {
  readonly appliedIndex: number;
  readonly appliedTerm: number;
  readonly revision: number;
}

const magic = 'BALSASNP';
const format = 1;
const headerBytes = 5;
const recordHeaderBytes = 9;
const familyLetters = { revisions: 'r', meta: 'm' } as const;
const chunkBytes = 1024 * 1024;

/** The records of one chunk; none of the first and the last. The native store has made it: it is not checked again. */
export function recordsOf(chunk: Buffer): SnapshotRecord[] {
  const records: SnapshotRecord[] = [];
  if (chunk.toString('latin1', 4, 5) !== 'R') return records;
  for (let at = headerBytes; at < chunk.length;) {
    const family = chunk[at] === familyLetters.meta.charCodeAt(0) ? 'meta' : 'revisions';
    const middle = at + recordHeaderBytes + chunk.readUInt32LE(at + 1);
    const end = middle + chunk.readUInt32LE(at + 5);
    records.push({ family, key: chunk.subarray(at + recordHeaderBytes, middle), value: chunk.subarray(middle, end) });
    at = end;
  }
  return records;
}

function seal(kind: 'H' | 'R' | 'E', parts: readonly Buffer[]): Buffer {
  const chunk = Buffer.concat([Buffer.alloc(4), Buffer.from(kind), ...parts]);
  chunk.writeUInt32LE(crc32c(chunk.subarray(4)));
  return chunk;
}

function integers(...values: readonly number[]): Buffer {
  const bytes = Buffer.alloc(values.length * 8);
  for (const [index, value] of values.entries()) bytes.writeBigInt64LE(BigInt(value), index * 8);
  return bytes;
}

/** Chunks for the native store to take in. `head` is asked last: what it says may follow from the records. */
export async function* chunksOf(
  head: SnapshotHead,
  batches: AsyncIterable<readonly SnapshotRecord[]>,
): AsyncGenerator<Buffer> {
  const version = Buffer.alloc(4);
  version.writeUInt32LE(format);
  yield seal('H', [Buffer.from(magic), version, integers(head.appliedIndex, head.appliedTerm, head.revision)]);
  let parts: Buffer[] = [];
  let bytes = 0;
  let count = 0;
  for await (const records of batches) {
    for (const { family, key, value } of records) {
      const header = Buffer.alloc(recordHeaderBytes);
      header.write(familyLetters[family], 'latin1');
      header.writeUInt32LE(key.length, 1);
      header.writeUInt32LE(value.length, 5);
      parts.push(header, key, value);
      bytes += header.length + key.length + value.length;
      count++;
    }
    if (bytes < chunkBytes) continue;
    yield seal('R', parts);
    parts = [];
    bytes = 0;
  }
  if (parts.length > 0) yield seal('R', parts);
  yield seal('E', [integers(count)]);
}
