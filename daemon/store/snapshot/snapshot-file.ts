import { createHash } from 'node:crypto';
import { type FileHandle, open, unlink } from 'node:fs/promises';
import { join } from 'node:path';
import { BoltFileError, BoltReader } from './bolt-reader.ts';
import { BoltWriter } from './bolt-writer.ts';
import { crc32c } from './crc32c.ts';
import { readBackend, writeBackend } from './etcd-backend.ts';

/**
 * A snapshot as a file is etcd's: its backend, a bbolt file of whole pages, and the SHA-256 of that. So `etcdctl snapshot status` reads
 * Balsa's, etcd can be restored from it, and Balsa from etcd's.
 */
const block = 512;
const checksumBytes = 32;
const chunkBytes = 1024 * 1024;

/** The bucket for the data that a restore needs besides the store, such as the cluster's keys. etcd and the store ignore it. */
const labelBucket = 'balsa_label';

/** The file is no snapshot, or not the whole of one. */
export class SnapshotFileError extends Error {
  override readonly name = 'SnapshotFileError';
}

/** The facts that `etcdctl snapshot status` prints for a file. */
export interface SnapshotStatus {
  /** CRC-32C of all buckets. */
  readonly hash: number;
  readonly revision: number;
  readonly totalKeys: number;
  /** Bytes, without the checksum. */
  readonly totalSize: number;
  /** The snapshot's label. */
  readonly label: string | undefined;
}

export interface SnapshotStream {
  /** Bytes that will come, the checksum included. */
  readonly size: number;
  readonly bytes: AsyncGenerator<Buffer>;
}

/**
 * Makes a snapshot file of the native store's chunks and streams it. What a file begins with is known last: so it is first written
 * to `directory`, where nothing of it is left even after a crash.
 */
export async function streamSnapshotFile(
  chunks: AsyncIterable<Buffer>,
  directory: string,
  label?: string,
): Promise<SnapshotStream> {
  const path = join(directory, `snapshot-${process.pid}-${Date.now()}`);
  const file = await open(path, 'wx+', 0o600);
  try {
    await unlink(path);
    const writer = new BoltWriter(file);
    await writeBackend(writer, chunks);
    if (label !== undefined)
      writer.smallBucket(labelBucket, [{ key: Buffer.from('label'), value: Buffer.from(label) }]);
    const size = await writer.finish();
    return { size: size + checksumBytes, bytes: withChecksum(file, size) };
  } catch (error) {
    await file.close();
    throw error;
  }
}

async function* withChecksum(opened: FileHandle, size: number): AsyncGenerator<Buffer> {
  await using file = opened;
  const checksum = createHash('sha256');
  for await (const chunk of chunksOf(file, size)) {
    checksum.update(chunk);
    yield chunk;
  }
  yield checksum.digest();
}

async function* chunksOf(file: FileHandle, size: number): AsyncGenerator<Buffer> {
  for (let at = 0; at < size; at += chunkBytes) {
    const chunk = Buffer.allocUnsafe(Math.min(chunkBytes, size - at));
    const { bytesRead } = await file.read(chunk, 0, chunk.length, at);
    if (bytesRead !== chunk.length)
      throw new SnapshotFileError('the file shrank while it was read: check that nothing writes to it');
    yield chunk;
  }
}

/** False for nearly every file that is cut short. */
export const hasSnapshotSize = (size: number): boolean => size % block === checksumBytes;

/** Reads a snapshot file after its checksum has been found right. Throws SnapshotFileError, which names the file. */
export async function withSnapshotFile<T>(
  path: string,
  read: (reader: BoltReader, size: number) => Promise<T>,
): Promise<T> {
  await using file = await open(path, 'r');
  try {
    const { size } = await file.stat();
    if (!hasSnapshotSize(size)) {
      throw new SnapshotFileError(
        `${size} bytes are not a whole snapshot: its checksum is missing. If the file is compressed or encrypted, unpack or decrypt it first`,
      );
    }
    const end = size - checksumBytes;
    const checksum = createHash('sha256');
    for await (const chunk of chunksOf(file, end)) checksum.update(chunk);
    const stored = Buffer.alloc(checksumBytes);
    await file.read(stored, 0, checksumBytes, end);
    if (!checksum.digest().equals(stored)) throw new SnapshotFileError('the checksum does not match: it is damaged');
    return await read(await BoltReader.open(file, end), end);
  } catch (error) {
    if (error instanceof SnapshotFileError || error instanceof BoltFileError) {
      throw new SnapshotFileError(`${path}: ${error.message}`);
    }
    throw error;
  }
}

/** Hands the pieces of a snapshot file to the native store, or to whoever takes them. Throws SnapshotFileError. */
export function readSnapshotFile(path: string, take: (piece: Buffer) => Promise<void>): Promise<void> {
  return withSnapshotFile(path, async (reader) => {
    for await (const piece of await readBackend(reader)) await take(piece);
  });
}

/** Verifies a snapshot file's checksum and returns its label. Throws SnapshotFileError. */
export function snapshotLabel(path: string): Promise<string | undefined> {
  return withSnapshotFile(path, async (reader) => (await reader.last(labelBucket))?.value.toString('utf8'));
}

/** Checks a snapshot file and says what is in it, as `etcdctl snapshot status` does. Throws SnapshotFileError. */
export function snapshotStatus(path: string): Promise<SnapshotStatus> {
  return withSnapshotFile(path, async (reader, totalSize) => {
    let hash = 0;
    let totalKeys = 0;
    for (const bucket of reader.buckets) {
      hash = crc32c(Buffer.from(bucket), hash);
      for await (const leaf of reader.entries(bucket)) {
        for (const { key, value } of leaf) hash = crc32c(value, crc32c(key, hash));
        totalKeys += leaf.length;
      }
    }
    const newest = (await reader.last('key'))?.key;
    const revision = newest === undefined || newest.length < 8 ? 0 : Number(newest.readBigUInt64BE());
    const label = (await reader.last(labelBucket))?.value.toString('utf8');
    return { hash, revision, totalKeys, totalSize, label };
  });
}
