import type { FileHandle } from 'node:fs/promises';
import {
  type BoltEntry,
  bucketBytes,
  bucketFlag,
  elementBytes,
  formatVersion,
  magic,
  metaBytes,
  metaChecksum,
  pageFlags,
  pageHeaderBytes,
} from './bolt-format.ts';

/** The file is no bbolt file, or a damaged one. */
export class BoltFileError extends Error {
  override readonly name = 'BoltFileError';
}

/** Where a bucket's tree begins: a page of the file, or, of a small bucket, the page itself. */
type Root = number | Buffer;

/** Where the second of the first two pages may be, when the first is damaged: after a page of one of the sizes in use. */
const pageSizes = [4096, 8192, 16384, 65536];
/** Neighbouring pages are read together. */
const windowBytes = 1024 * 1024;
const maxDepth = 64;

interface LeafEntry extends BoltEntry {
  readonly flags: number;
}

function leafEntry(page: Buffer, at: number): LeafEntry {
  const begin = at + page.readUInt32LE(at + 4);
  const middle = begin + page.readUInt32LE(at + 8);
  const end = middle + page.readUInt32LE(at + 12);
  if (end > page.length) throw new BoltFileError('an entry goes beyond its page');
  return { flags: page.readUInt32LE(at), key: page.subarray(begin, middle), value: page.subarray(middle, end) };
}

/** Reads the buckets of a bbolt file. Whatever the bytes are, it either yields entries or throws BoltFileError. */
export class BoltReader {
  readonly #file: FileHandle;
  /** The size of the bbolt data. Any later bytes of the file are not part of it. */
  readonly #size: number;
  #pageSize = 0;
  #pages = 0;
  #buckets = new Map<string, Root>();
  #window = Buffer.alloc(0);
  #windowAt = 0;
  /** How many pages may still be read: in a sound tree each is read once. */
  #budget = 0;

  private constructor(file: FileHandle, size: number) {
    this.#file = file;
    this.#size = size;
  }

  static async open(file: FileHandle, size: number): Promise<BoltReader> {
    const reader = new BoltReader(file, size);
    await reader.#openRoot();
    return reader;
  }

  /** In order of name. */
  get buckets(): readonly string[] {
    return [...this.#buckets.keys()];
  }

  /** A reader of the buckets that are nested in the one at `path`. It has none when there is no such bucket. */
  async within(...path: string[]): Promise<BoltReader> {
    const nested = new BoltReader(this.#file, this.#size);
    nested.#pageSize = this.#pageSize;
    nested.#pages = this.#pages;
    nested.#buckets = this.#buckets;
    for (const name of path) {
      const root = nested.#buckets.get(name);
      nested.#buckets = root === undefined ? new Map() : await this.#bucketsIn(root);
    }
    return nested;
  }

  /** The entries of a bucket in order of key, a leaf at a time; none when there is no such bucket. */
  async *entries(bucket: string): AsyncGenerator<readonly BoltEntry[]> {
    const root = this.#buckets.get(bucket);
    this.#budget = this.#pages;
    if (root !== undefined) yield* this.#leaves(root, 0);
  }

  /** The entry with the greatest key. */
  async last(bucket: string): Promise<BoltEntry | undefined> {
    let root = this.#buckets.get(bucket);
    this.#budget = this.#pages;
    for (let depth = 0; root !== undefined; depth++) {
      const { page, flags, elements } = await this.#open(root, depth);
      const element = elements.at(-1);
      if (element === undefined) return undefined;
      if (flags === pageFlags.leaf) return leafEntry(page, element);
      root = Number(page.readBigUInt64LE(element + 8));
    }
    return undefined;
  }

  async #openRoot(): Promise<void> {
    const candidates = [0, ...pageSizes].map((at) => this.#readMeta(at));
    const metas = (await Promise.all(candidates)).filter((meta) => meta !== undefined);
    const newest = metas.sort((a, b) => Number(b.transaction - a.transaction))[0];
    if (newest === undefined) throw new BoltFileError('it has no readable header');
    this.#pageSize = newest.pageSize;
    this.#pages = newest.pages;
    if (this.#pageSize < 1024 || newest.pages * newest.pageSize > this.#size)
      throw new BoltFileError('it is cut short');
    this.#buckets = await this.#bucketsIn(newest.root);
  }

  async #bucketsIn(root: Root): Promise<Map<string, Root>> {
    const buckets = new Map<string, Root>();
    this.#budget = this.#pages;
    for await (const leaf of this.#leaves(root, 0)) {
      for (const { key, value, flags } of leaf) {
        if (flags !== bucketFlag || value.length < bucketBytes) continue;
        const page = Number(value.readBigUInt64LE());
        buckets.set(key.toString(), page === 0 ? Buffer.from(value.subarray(bucketBytes)) : page);
      }
    }
    return buckets;
  }

  async #readMeta(at: number) {
    const meta = Buffer.alloc(metaBytes);
    const { bytesRead } = await this.#file.read(meta, 0, metaBytes, at + pageHeaderBytes);
    if (bytesRead !== metaBytes || meta.readUInt32LE(0) !== magic || meta.readUInt32LE(4) !== formatVersion)
      return undefined;
    if (meta.readBigUInt64LE(56) !== metaChecksum(meta)) return undefined;
    return {
      pageSize: meta.readUInt32LE(8),
      root: Number(meta.readBigUInt64LE(16)),
      pages: Number(meta.readBigUInt64LE(40)),
      transaction: meta.readBigUInt64LE(48),
    };
  }

  async *#leaves(root: Root, depth: number): AsyncGenerator<readonly LeafEntry[]> {
    const { page, flags, elements } = await this.#open(root, depth);
    if (flags === pageFlags.leaf) {
      yield elements.map((at) => leafEntry(page, at));
      return;
    }
    for (const at of elements) yield* this.#leaves(Number(page.readBigUInt64LE(at + 8)), depth + 1);
  }

  /** A page of a tree, and where in it its elements are. */
  async #open(root: Root, depth: number): Promise<{ page: Buffer; flags: number; elements: readonly number[] }> {
    if (depth > maxDepth) throw new BoltFileError('its tree has no end');
    const page = typeof root === 'number' ? await this.#page(root) : root;
    if (page.length < pageHeaderBytes) throw new BoltFileError('a page is too short');
    const flags = page.readUInt16LE(8);
    const count = page.readUInt16LE(10);
    if (flags !== pageFlags.leaf && flags !== pageFlags.branch) {
      throw new BoltFileError(`it is damaged: a B+tree page is neither a branch nor a leaf (flags ${flags})`);
    }
    if (pageHeaderBytes + count * elementBytes > page.length)
      throw new BoltFileError('a page has more than fits into it');
    return {
      page,
      flags,
      elements: Array.from({ length: count }, (_, index) => pageHeaderBytes + index * elementBytes),
    };
  }

  async #page(id: number): Promise<Buffer> {
    if (id < 2 || id >= this.#pages) throw new BoltFileError(`there is no page ${id}`);
    if (this.#budget-- <= 0) throw new BoltFileError('its tree has no end');
    const at = id * this.#pageSize;
    const first = await this.#bytes(at, this.#pageSize);
    const overflow = first.readUInt32LE(12);
    if (Number(first.readBigUInt64LE()) !== id || id + overflow >= this.#pages) {
      throw new BoltFileError(`page ${id} is damaged`);
    }
    return overflow === 0 ? first : this.#bytes(at, (overflow + 1) * this.#pageSize);
  }

  async #bytes(at: number, length: number): Promise<Buffer> {
    if (at < this.#windowAt || at + length > this.#windowAt + this.#window.length) {
      // A new one each time: entries that were handed out are views into the old.
      const window = Buffer.alloc(Math.min(Math.max(length, windowBytes), this.#size - at));
      const { bytesRead } = await this.#file.read(window, 0, window.length, at);
      if (bytesRead !== window.length) throw new BoltFileError('it is cut short');
      this.#window = window;
      this.#windowAt = at;
    }
    return this.#window.subarray(at - this.#windowAt, at - this.#windowAt + length);
  }
}
