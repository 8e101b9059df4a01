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

const pageBytes = 4096;
/** The first pages: two that say where everything is, and the list of free ones, of which there are none. */
const freelistPage = 2;
const firstPage = 3;
const maxCount = 0xffff;

/** A page that is written, and the first key in it: what the page above it says. */
interface Child {
  readonly key: Buffer;
  readonly page: number;
}

/** Writes a bbolt file from front to back: one bucket after the other, each in order of key. */
export class BoltWriter {
  readonly #file: FileHandle;
  readonly #buckets: { readonly name: string; readonly root: number }[] = [];
  #pages: Buffer[] = [];
  #written = firstPage;
  #next = firstPage;

  constructor(file: FileHandle) {
    this.#file = file;
  }

  /** Begins a bucket; its `end` must come before the next one begins. */
  bucket(name: string): BucketWriter {
    return new BucketWriter(
      (flags, entries) => this.#page(flags, entries),
      (root) => this.#buckets.push({ name, root }),
    );
  }

  /** A bucket of few entries, in any order. */
  smallBucket(name: string, entries: readonly BoltEntry[]): void {
    const bucket = this.bucket(name);
    for (const { key, value } of [...entries].sort((a, b) => a.key.compare(b.key))) bucket.add(key, value);
    bucket.end();
  }

  /** Writes out what has been gathered, to be called now and then. */
  async flush(): Promise<void> {
    const bytes = Buffer.concat(this.#pages);
    this.#pages = [];
    await writeFully(this.#file, bytes, this.#written * pageBytes);
    this.#written += bytes.length / pageBytes;
  }

  /** Writes the root and the first pages; the size of the file in bytes. */
  async finish(): Promise<number> {
    const root = this.bucket('');
    const entries = this.#buckets
      .map(({ name, root: page }) => {
        const value = Buffer.alloc(bucketBytes);
        value.writeBigUInt64LE(BigInt(page));
        return { key: Buffer.from(name), value };
      })
      .sort((a, b) => a.key.compare(b.key));
    for (const { key, value } of entries) root.add(key, value, bucketFlag);
    const rootPage = root.end();
    await this.flush();
    const first = [0, 1].map((id) => this.#metaPage(id, rootPage));
    await writeFully(this.#file, Buffer.concat([...first, encodePage(freelistPage, pageFlags.freelist, [])]), 0);
    return this.#next * pageBytes;
  }

  #page(flags: number, elements: readonly Element[]): number {
    const id = this.#next;
    const page = encodePage(id, flags, elements);
    this.#pages.push(page);
    this.#next += page.length / pageBytes;
    return id;
  }

  #metaPage(id: number, root: number): Buffer {
    const page = encodePage(id, pageFlags.meta, []);
    const meta = page.subarray(pageHeaderBytes, pageHeaderBytes + metaBytes);
    meta.writeUInt32LE(magic, 0);
    meta.writeUInt32LE(formatVersion, 4);
    meta.writeUInt32LE(pageBytes, 8);
    meta.writeBigUInt64LE(BigInt(root), 16);
    meta.writeBigUInt64LE(BigInt(freelistPage), 32);
    meta.writeBigUInt64LE(BigInt(this.#next), 40);
    meta.writeBigUInt64LE(BigInt(id), 48);
    meta.writeBigUInt64LE(metaChecksum(meta), 56);
    return page;
  }
}

interface Element {
  readonly key: Buffer;
  readonly value: Buffer;
  /** Used only by an element of a leaf page. */
  readonly flags: number;
  /** Used only by an element of a branch page. */
  readonly page: number;
}

const nothing = Buffer.alloc(0);
const sizeOf = ({ key, value }: Element): number => elementBytes + key.length + value.length;

/** Gathers entries into leaves, and builds the tree above them at the end. */
class BucketWriter {
  readonly #write: (flags: number, elements: readonly Element[]) => number;
  readonly #ended: (root: number) => void;
  readonly #leaves: Child[] = [];
  #elements: Element[] = [];
  #bytes = pageHeaderBytes;

  constructor(write: (flags: number, elements: readonly Element[]) => number, ended: (root: number) => void) {
    this.#write = write;
    this.#ended = ended;
  }

  /** `key` must be greater than all before. */
  add(key: Buffer, value: Buffer, flags = 0): void {
    const element = { key, value, flags, page: 0 };
    if (this.#elements.length > 0 && this.#bytes + sizeOf(element) > pageBytes) this.#endLeaf();
    this.#elements.push(element);
    this.#bytes += sizeOf(element);
  }

  /** The page at which the bucket's tree begins. */
  end(): number {
    if (this.#elements.length > 0 || this.#leaves.length === 0) this.#endLeaf();
    let level: readonly Child[] = this.#leaves;
    while (level.length > 1) {
      level = groupsOf(level).map((children) => {
        const elements = children.map(({ key, page }) => ({ key, value: nothing, flags: 0, page }));
        return { key: children[0]!.key, page: this.#write(pageFlags.branch, elements) };
      });
    }
    const root = level[0]!.page;
    this.#ended(root);
    return root;
  }

  #endLeaf(): void {
    const key = Buffer.from(this.#elements[0]?.key ?? nothing);
    this.#leaves.push({ key, page: this.#write(pageFlags.leaf, this.#elements) });
    this.#elements = [];
    this.#bytes = pageHeaderBytes;
  }
}

/** As many children to a branch as fit into a page, and never one alone: a branch has two at least. */
function groupsOf(children: readonly Child[]): Child[][] {
  const groups: Child[][] = [];
  let bytes = pageBytes;
  for (const child of children) {
    const size = elementBytes + child.key.length;
    const last = groups.at(-1);
    if (last === undefined || (last.length >= 2 && bytes + size > pageBytes)) {
      groups.push([child]);
      bytes = pageHeaderBytes + size;
    } else {
      last.push(child);
      bytes += size;
    }
  }
  const [before, last] = [groups.at(-2), groups.at(-1)!];
  if (last.length === 1 && before !== undefined) {
    if (before.length > 2) last.unshift(before.pop()!);
    else before.push(...groups.pop()!);
  }
  return groups;
}

function encodePage(id: number, flags: number, elements: readonly Element[]): Buffer {
  if (elements.length > maxCount) throw new Error('too many elements for a page');
  const bytes = elements.reduce((sum, element) => sum + sizeOf(element), pageHeaderBytes);
  const pages = Math.ceil(bytes / pageBytes);
  const page = Buffer.alloc(pages * pageBytes);
  page.writeBigUInt64LE(BigInt(id), 0);
  page.writeUInt16LE(flags, 8);
  page.writeUInt16LE(elements.length, 10);
  page.writeUInt32LE(pages - 1, 12);
  let at = pageHeaderBytes + elements.length * elementBytes;
  for (const [index, { key, value, flags: own, page: child }] of elements.entries()) {
    const element = pageHeaderBytes + index * elementBytes;
    // Positions count from the element itself.
    if (flags === pageFlags.branch) {
      page.writeUInt32LE(at - element, element);
      page.writeUInt32LE(key.length, element + 4);
      page.writeBigUInt64LE(BigInt(child), element + 8);
    } else {
      page.writeUInt32LE(own, element);
      page.writeUInt32LE(at - element, element + 4);
      page.writeUInt32LE(key.length, element + 8);
      page.writeUInt32LE(value.length, element + 12);
    }
    at += key.copy(page, at);
    at += value.copy(page, at);
  }
  return page;
}

async function writeFully(file: FileHandle, bytes: Buffer, position: number): Promise<void> {
  for (let done = 0; done < bytes.length;) {
    done += (await file.write(bytes, done, bytes.length - done, position + done)).bytesWritten;
  }
}
