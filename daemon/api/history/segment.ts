import { type FileHandle, open, readFile, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { ifMissing } from '../../lib/errors.ts';
import { decodeBlock, type Entry, encodeBlock } from './entry.ts';

/** A revision of the store, and when it was the newest. */
export interface Position {
  readonly revision: number;
  readonly at: number;
}

/** All changes after `from`, up to `to`, are recorded. */
export interface Span {
  readonly from: Position;
  readonly to: Position;
}

/**
 * The index has rows of four 32-bit words. For each key of a block: the key's hash, the block's offset and length, and the key's lowest
 * revision there. After each append: 0, the time in seconds, 0, and the revision reached. Revisions count from the segment's start.
 */
const rowWords = 4;
const rowBytes = 4 * rowWords;
/** The space that two files take on disk beyond their length. */
const fileOverheadBytes = 8192;
/** Blocks that are read at once. Each read takes turns of the event loop, which are long on a busy server. */
const batch = { blocks: 16, bytes: 64 << 10 };
/** The index has times in whole seconds, by a clock that may be set back. */
const clockSlackMs = 60_000;
const namePattern = /^(\d+)-(\d+)\.(index|blocks)$/;

/** FNV-1a, cut to a small integer that is never 0. */
function hashOf(key: string): number {
  let hash = 0x811c9dc5;
  for (let i = 0; i < key.length; i++) hash = Math.imul(hash ^ key.charCodeAt(i), 0x01000193);
  return (hash >>> 2) | 1;
}

/** A run of changes in two append-only files. A block is written before its index rows, so a torn write loses only itself. */
export class Segment implements Span {
  readonly from: Position;
  to: Position;
  bytes = fileOverheadBytes;
  readonly #index: string;
  readonly #blocks: string;
  #blockBytes = 0;
  /** The files that are open for writing, by path. */
  readonly #files = new Map<string, FileHandle>();
  /** Hashes of the keys written by this process. */
  readonly #keys = new Set<number>();

  constructor(directory: string, from: Position) {
    this.from = from;
    this.to = from;
    this.#index = join(directory, `${from.revision}-${from.at}.index`);
    this.#blocks = join(directory, `${from.revision}-${from.at}.blocks`);
  }

  /** Opens, for reading only, the segments that these files of a directory belong to. Oldest first. */
  static async openAll(directory: string, names: readonly string[]): Promise<Segment[]> {
    const segments = new Map<string, Segment>();
    for (const [, revision, at] of names.map((name) => namePattern.exec(name) ?? [])) {
      if (revision === undefined) continue;
      segments.set(`${revision}-${at}`, new Segment(directory, { revision: Number(revision), at: Number(at) }));
    }
    for (const segment of segments.values()) await segment.#load();
    return [...segments.values()].sort((a, b) => a.from.revision - b.from.revision || a.from.at - b.from.at);
  }

  async #load(): Promise<void> {
    const rows = await this.#rows();
    this.bytes += rows.byteLength + (await stat(this.#blocks).catch(ifMissing({ size: 0 }))).size;
    for (let row = rows.length - rowWords; row >= 0; row -= rowWords) {
      // A power cut can leave zeros.
      if (rows[row] !== 0 || rows[row + 1] === 0) continue;
      this.to = { revision: this.from.revision + rows[row + 3]!, at: rows[row + 1]! * 1000 };
      return;
    }
  }

  async #rows(): Promise<Uint32Array> {
    const bytes = await readFile(this.#index).catch(ifMissing(Buffer.alloc(0)));
    const length = bytes.length - (bytes.length % rowBytes);
    return new Uint32Array(bytes.buffer.slice(bytes.byteOffset, bytes.byteOffset + length));
  }

  /** Returns true the first time that it is called for a key. */
  isNewKey(key: string): boolean {
    const { size } = this.#keys;
    return this.#keys.add(hashOf(key)).size > size;
  }

  /** Frees what only writing needs. */
  async close(): Promise<void> {
    const files = [...this.#files.values()];
    this.#keys.clear();
    this.#files.clear();
    await Promise.all(files.map((file) => file.close()));
  }

  async #write(path: string, bytes: Uint8Array): Promise<void> {
    const file = this.#files.get(path) ?? (await open(path, 'a', 0o600));
    this.#files.set(path, file);
    await file.appendFile(bytes);
  }

  /** `entries` are in the order of each key's revisions. After a failure the segment must not be written again. */
  async append(entries: readonly Entry[], to: Position): Promise<void> {
    const rows: number[] = [];
    const relative = (revision: number): number => Math.max(0, revision - this.from.revision);
    if (entries.length > 0) {
      const block = await encodeBlock(entries);
      const listed = new Set<number>();
      for (const { key, revision } of entries) {
        const hash = hashOf(key);
        if (!listed.has(hash)) rows.push(hash, this.#blockBytes, block.length, relative(revision));
        listed.add(hash);
      }
      this.#blockBytes += block.length;
      this.bytes += block.length;
      await this.#write(this.#blocks, block);
    }
    rows.push(0, Math.floor(to.at / 1000), 0, relative(to.revision));
    this.bytes += 4 * rows.length;
    await this.#write(this.#index, new Uint8Array(Uint32Array.from(rows).buffer));
    this.to = to;
  }

  /** Returns a key's entries block by block, newest first, without blocks that have none before a revision. Undefined: a damaged block. */
  async *read(key: string, before: number): AsyncIterable<Entry[] | undefined> {
    const rows = await this.#rows();
    const hash = hashOf(key);
    const found: number[] = [];
    for (let row = rows.length - rowWords; row >= 0; row -= rowWords) {
      if (rows[row] === hash && (rows[row + 3] === 0 || this.from.revision + rows[row + 3]! < before)) found.push(row);
    }
    yield* this.#decode(rows, found, (other) => other === key);
  }

  /** Returns the deletions of all keys, in the blocks that can have some after a position and before a revision. */
  async *deletions(after: Position, before: number): AsyncIterable<Entry[] | undefined> {
    const rows = await this.#rows();
    const found: number[] = [];
    let reached = this.from.revision;
    for (let row = 0; row < rows.length && reached < before; row += rowWords) {
      if (rows[row] !== 0 || rows[row + 1] === 0) continue;
      reached = this.from.revision + rows[row + 3]!;
      // The row before the end of an append points to its block, if it wrote one.
      const isLater = reached > after.revision && rows[row + 1]! * 1000 + clockSlackMs >= after.at;
      if (isLater && rows[row - rowWords]) found.push(row - rowWords);
    }
    yield* this.#decode(rows, found, (_key, version) => version === 0);
  }

  async *#decode(
    rows: Uint32Array,
    found: readonly number[],
    isWanted: (key: string, version: number) => boolean,
  ): AsyncIterable<Entry[] | undefined> {
    // The segment may expire meanwhile.
    await using file = found.length === 0 ? undefined : await open(this.#blocks).catch(ifMissing(undefined));
    if (file === undefined) return;
    const decode = async (row: number): Promise<Entry[] | undefined> => {
      const block = Buffer.alloc(Math.min(rows[row + 2]!, this.bytes));
      await file.read(block, 0, block.length, rows[row + 1]!);
      return decodeBlock(block, isWanted);
    };
    for (let next = 0; next < found.length;) {
      const first = next;
      for (let bytes = 0; next < found.length && next - first < batch.blocks && bytes < batch.bytes; next++)
        bytes += rows[found[next]! + 2]!;
      yield* await Promise.all(found.slice(first, next).map(decode));
    }
  }

  async remove(): Promise<void> {
    await rm(this.#blocks, { force: true });
    await rm(this.#index, { force: true });
  }
}
