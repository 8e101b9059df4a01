import { dirname } from 'node:path';
import { amountOf, type EvictionThreshold } from '../config/kubelet-settings.ts';
import { argv } from '../lib/argv.ts';
import { type ProgramError, runProgram } from '../lib/run-program.ts';
import { missingFileLine } from './files.ts';

const timeoutMs = 10_000;

export interface FreeSpace {
  /** The same for all directories that share their free space. */
  readonly disk: string;
  readonly capacityBytes: number;
  readonly availableBytes: number;
}

/** How much must stay free on a disk, or else pods are evicted. `disks`: those of the node's files and of its images. */
export function keptBytesOn(
  { disk, capacityBytes }: FreeSpace,
  disks: { readonly node: string | undefined; readonly images: string | undefined },
  thresholds: readonly EvictionThreshold[],
): number {
  const signals = [disk === disks.node && 'nodefs.available', disk === disks.images && 'imagefs.available'];
  const applying = thresholds.filter(({ signal }) => signals.includes(signal));
  return Math.max(0, ...applying.map(({ amount }) => amountOf(amount, capacityBytes)));
}

const withParents = (path: string): string[] =>
  path === dirname(path) ? [path] : [path, ...withParents(dirname(path))];

/**
 * Returns the free space of the file system on which a directory is, or would be made. `df` can be abandoned on a disk
 * that hangs, leaves no process behind as isolated files do, and names the one device of bind mounts and btrfs
 * subvolumes.
 */
export async function freeSpaceAt(directory: string): Promise<FreeSpace> {
  const args = argv`--block-size=1 --output=size,avail,itotal,iavail,source,target -- ${withParents(directory)}`;
  const options = { env: { ...process.env, LC_ALL: 'C' }, timeoutMs };
  const { stdout } = await runProgram('df', argv`${args}`, options).catch((error: ProgramError) => {
    const lines = error.stderr.trimEnd().split('\n');
    if (error.exitCode === 1 && lines.every((line) => missingFileLine.test(line))) return error;
    throw error;
  });
  const [, size, available, inodes, inodesFree, source, target] =
    /^ *(\d+) +(-?\d+) +(\S+) +(\S+) +(\S+) +(.*)$/m.exec(stdout) ?? [];
  if (source === undefined) throw new Error(`df does not say how much is free in ${directory}`);
  const isOutOfInodes = Number(inodes) > 0 && Number(inodesFree) === 0;
  return {
    // Every tmpfs has the same source.
    disk: source.includes('/') ? source : `${source} ${target}`,
    capacityBytes: Number(size),
    availableBytes: isOutOfInodes ? 0 : Number(available),
  };
}
