// The size of an emptyDir in memory, which is a tmpfs of its own.
import { unitsOf } from '../../apimachinery/quantity.ts';
import type { Pod, Volume } from '../../apimachinery/types/core-v1.ts';
import { statsTimeoutMs } from '../../host/file-system-usage.ts';
import { isMountPoint } from '../../host/mount-table.ts';
import { argv } from '../../lib/argv.ts';
import { isolatedFiles } from '../../lib/isolated-files/isolated-files.ts';
import { runProgram } from '../../lib/run-program.ts';
import { podRequirements } from '../container/resources.ts';

const tmpfsMagic = 0x01021994;

/** More than the pod may use of memory would end it before the volume is full. */
export function memoryVolumeBytes(pod: Pod, volume: Volume, allocatable: Readonly<Record<string, string>>): number {
  const limits = [volume.emptyDir?.sizeLimit, podRequirements(pod).limits?.['memory'], allocatable['memory']];
  return Math.min(...limits.map(unitsOf).filter((limit) => limit > 0));
}

/** Does nothing to a volume that is not mounted yet. Rejects if its files take more than the new size. */
export async function resizeMemoryVolume(directory: string, bytes: number, signal: AbortSignal): Promise<void> {
  if (!(await isMountPoint(directory))) return;
  // A container may have mounted a share over it.
  const files = isolatedFiles(directory, { signal, timeoutMs: statsTimeoutMs });
  const { type, bsize, blocks, bfree } = await files.statfs(directory);
  if (type !== tmpfsMagic) throw new Error('another file system is mounted on it');

  const wantedBlocks = Math.ceil(bytes / bsize);
  const usedBlocks = blocks - bfree;
  if (wantedBlocks === blocks) return;
  if (wantedBlocks < usedBlocks)
    throw new Error(`its files take ${usedBlocks * bsize} bytes, which is more than ${bytes}`);
  // Without a source, mount keeps the other options.
  await runProgram('mount', argv`-o ${`remount,size=${bytes}`} ${directory}`, { signal });
}
