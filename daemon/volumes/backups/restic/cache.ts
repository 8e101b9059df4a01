import { mkdir, readdir, rm, stat, statfs } from 'node:fs/promises';
import { join } from 'node:path';
import { amountOf, type EvictionThreshold } from '../../../config/kubelet-settings.ts';
import { isResticError } from './errors.ts';

/** restic keeps the repository's index and directory listings there, and fetches again what is missing. */
const maxCacheBytes = 1 << 30;

/** A repository's cache has up to 256 directories for each of three kinds of file. */
const cacheInodes = 2000;

const cacheDirectoryOf = (dataDir: string): string => join(dataDir, 'restic-cache');

let users = 0;
/** restic syncs nothing in its cache, and fails for good on a file that a power cut or a kill has left empty. */
let isTrusted = false;
let trimmed: Promise<unknown> = Promise.resolve();

let evictionThresholds: readonly EvictionThreshold[] = [];

/** From now on, this process runs restic without a cache if a full one could get the node's pods evicted. */
export function keepCacheAbove(thresholds: readonly EvictionThreshold[]): void {
  evictionThresholds = thresholds;
}

function evictedBelow(signal: EvictionThreshold['signal'], capacity: number): number {
  const applying = evictionThresholds.filter((threshold) => threshold.signal === signal);
  return Math.max(0, ...applying.map(({ amount }) => amountOf(amount, capacity)));
}

async function bytesBelow(directory: string): Promise<number> {
  let bytes = 0;
  for (const name of await readdir(directory, { recursive: true })) bytes += (await stat(join(directory, name))).size;
  return bytes;
}

const emptyCache = (directory: string): Promise<void> => rm(directory, { recursive: true, force: true, maxRetries: 3 });

/** Empties a cache that cannot be measured, too. */
export async function trimCache(directory: string, maxBytes = maxCacheBytes): Promise<void> {
  if ((await bytesBelow(directory).catch(() => Infinity)) > maxBytes) await emptyCache(directory);
}

/** restic fails if it cannot write its cache. */
async function hasRoom(directory: string): Promise<boolean> {
  await mkdir(directory, { recursive: true, mode: 0o700 });
  const { bavail, blocks, bsize, ffree, files } = await statfs(directory);
  const hasInodes = files === 0 || ffree - evictedBelow('nodefs.inodesFree', files) > cacheInodes;
  return hasInodes && bavail * bsize - evictedBelow('nodefs.available', blocks * bsize) > maxCacheBytes;
}

/** restic does not write a new cache's `version` atomically, and another restic fails on reading it empty. */
async function isCreated(directory: string): Promise<boolean> {
  const repositories = (await readdir(directory, { withFileTypes: true })).filter((entry) => entry.isDirectory());
  const versions = await Promise.all(repositories.map(({ name }) => stat(join(directory, name, 'version'))));
  return versions.length > 0 && versions.every(({ size }) => size > 0);
}

/**
 * `use` gets no directory while another restic creates the cache, or on a disk that is nearly full or read-only. The last user trims
 * the cache. It begins empty in each process, and after a failure of no known cause.
 */
export async function withCache<T>(
  dataDir: string | undefined,
  use: (directory: string | undefined) => Promise<T>,
): Promise<T> {
  if (dataDir === undefined) return use(undefined);
  const directory = cacheDirectoryOf(dataDir);
  const isFirst = users++ === 0;
  if (isFirst && !isTrusted) {
    isTrusted = true;
    trimmed = trimmed.then(() => Promise.allSettled([emptyCache(directory)]));
  }
  try {
    await trimmed;
    const isUsable = async (): Promise<boolean> => (await hasRoom(directory)) && (isFirst || isCreated(directory));
    return await use((await isUsable().catch(() => false)) ? directory : undefined);
  } catch (error) {
    if (isResticError(error, 'Failed')) isTrusted = false;
    throw error;
  } finally {
    // A failure must not hide restic's result, and the next run trims again.
    if (--users === 0) trimmed = Promise.allSettled([trimCache(directory)]);
    await trimmed;
  }
}
