import { argv } from '../lib/argv.ts';
import type { Files } from '../lib/isolated-files/isolated-files.ts';
import { type ProgramError, runProgram } from '../lib/run-program.ts';
import { missingFileLine, pathsAroundMounts } from './files.ts';
import { mountSuffixes } from './mount-table.ts';

export type DiskUnit = 'bytes' | 'inodes';

/** A disk that does not answer would hold up eviction for good. */
const defaultTimeoutMs = 60_000;

interface DiskUsage {
  /** The size of each path that exists. */
  readonly sizes: ReadonlyMap<string, number>;
  /** The first thing that could not be read. The sizes are then too small. */
  readonly problem: string | undefined;
}

export interface WalkOptions {
  readonly signal?: AbortSignal | undefined;
  readonly timeoutMs?: number;
  /** Isolated files, for paths on a disk that may hang. */
  readonly files?: Files;
  /** Gives way to pods, for the CPU and the disk. */
  readonly isLowPriority?: boolean | undefined;
  /** Counts the file system that is mounted on a path itself. */
  readonly entersMount?: boolean;
}

/** Runs `du`. What is mounted on or below a path is not counted, and a file with several links is counted once. */
export async function measureDirectories(
  paths: readonly string[],
  unit: DiskUnit,
  { signal, timeoutMs = defaultTimeoutMs, files, isLowPriority, entersMount }: WalkOptions = {},
): Promise<DiskUsage> {
  if (paths.length === 0) return { sizes: new Map(), problem: undefined };
  // Even with -x, du asks each mount point for its device, and waits for a share that hangs.
  const mounts = (await mountSuffixes(paths, files)).map((all) => all.filter((one) => one !== '' || !entersMount));
  const parts = await Promise.all(paths.map((path, index) => pathsAroundMounts(path, mounts[index] ?? [], files)));
  const owners = new Map(paths.flatMap((path, index) => (parts[index] ?? []).map((part) => [part.toString(), path])));
  const input = Buffer.concat(parts.flat().flatMap((part) => [part, Buffer.of(0)]));
  // A long walk ends with balsad. A tethered program has no input, which only many paths or odd names need.
  const isTethered = isLowPriority === true && paths.length === 1 && mounts[0]?.length === 0;
  const operands = isTethered ? argv`-- ${paths}` : argv`--files0-from=-`;
  const args = argv`-sx0 ${unit === 'bytes' ? argv`--block-size=1` : argv`--inodes`} ${operands}`;
  const options = { env: { ...process.env, LC_ALL: 'C' }, timeoutMs, input, signal, isTethered };
  const run = isLowPriority
    ? runProgram('nice', argv`-n19 du ${args}`, options)
    : runProgram('du', argv`${args}`, options);
  const { stdout, stderr } = await run.catch((error: ProgramError) => {
    signal?.throwIfAborted();
    // du also fails for files that vanish while it reads.
    if (error.exitCode === 1 && error.stderr !== '') return error;
    throw new Error(`cannot measure disk usage: du: ${error.reason}`);
  });
  const sizes = new Map<string, number>();
  for (const [, size, part = ''] of stdout.matchAll(/(\d+)\t([^\0]*)\0/g)) {
    const path = owners.get(part) ?? part;
    sizes.set(path, (sizes.get(path) ?? 0) + Number(size));
  }
  return {
    sizes,
    problem: stderr.split('\n').find((line) => line !== '' && !missingFileLine.test(line)),
  };
}

/** Returns the total size of directories, without mounts in them. Missing files count as 0. Rejects if a file cannot be read. */
export async function usageOf(paths: readonly string[], unit: DiskUnit = 'bytes'): Promise<number> {
  const { sizes, problem } = await measureDirectories(paths, unit);
  if (problem !== undefined) throw new Error(`cannot measure disk usage: ${problem}`);
  return [...sizes.values()].reduce((sum, size) => sum + size, 0);
}
