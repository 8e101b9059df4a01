// What two nodes check before a volume is copied between them.

import { createInterface } from 'node:readline';
import type { CopySize, CopySource } from '../../../apimachinery/volume-copy.ts';
import { isolatedFiles } from '../../../lib/isolated-files/isolated-files.ts';
import { isInstalled } from '../../../lib/program-path.ts';
import { mountsBelow } from '../../mount-table.ts';
import { measureLocalPath } from '../../volumes/local-path-measure.ts';
import type { JobContext } from '../job.ts';
import { usersOf } from '../view/volume-users.ts';
import { withVolumeView } from '../view/volume-view.ts';
import { runCopyProgram, shell } from './copy-program.ts';
import { requireRoom } from './room.ts';

/** By statfs(2). These change a file's ctime at the first write to a clean page of a shared mapping; tmpfs and shares need not. */
const trackingTypes = { ext4: 0xef53, xfs: 0x58465342, btrfs: 0x9123683e, f2fs: 0xf2f52010 };

function requireRsync(): void {
  if (!isInstalled('rsync')) throw new Error('rsync is not installed: install the package rsync');
}

/** Rejects if the target would lack files that the pods have, or writes that they make. */
async function requireMovable(context: JobContext): Promise<void> {
  const { operation, signal } = context;
  const { source, step } = operation;
  const files = isolatedFiles(source.path, { signal });
  const directory = await files.realpath(source.path);
  const mounted = (await mountsBelow(directory, files)).find((point) => point !== directory);
  if (mounted !== undefined) throw new Error(`what is mounted on ${mounted} would be left behind: unmount it`);
  // An earlier release, as after a rollback, knows no fence.
  const [user] = step === 'Sync' ? await usersOf(context, source) : [];
  if (user !== undefined) throw new Error(`the pod ${user.pod.metadata.name} uses the volume again`);
}

/** Counts the holes of large files, such as the disks of virtual machines. */
export async function holeBytesIn(path: string, signal: AbortSignal): Promise<number> {
  // Files may vanish meanwhile.
  const list = shell(String.raw`find "$1/" -xdev -type f -size +64M -printf '%s %b\n' >&3 2>/dev/null || :`, path);
  let bytes = 0;
  await runCopyProgram(list, signal, (socket) =>
    createInterface({ input: socket }).on('line', (line) => {
      const [length = 0, blocks = 0] = line.split(' ').map(Number);
      bytes += Math.max(0, length - blocks * 512);
    }),
  );
  return bytes;
}

export async function surveySource(context: JobContext): Promise<CopySource> {
  const { operation, input, signal } = context;
  const { path } = operation.source;
  requireRsync();
  const measures = (input as { measures?: boolean } | undefined)?.measures === true;
  const measure = async () => {
    const [size, holeBytes] = await Promise.all([measureLocalPath(path, { signal }), holeBytesIn(path, signal)]);
    return { size, isSparse: holeBytes > size.usedBytes / 4 };
  };
  const measured = measures ? (await withVolumeView(context, { steady: false }, measure)).value : undefined;
  if (operation.type === 'Move') await requireMovable(context);
  const files = isolatedFiles(path, { signal });
  const isTrackingType = Object.values(trackingTypes).includes((await files.statfs(path)).type >>> 0);
  // ext4 with small inodes counts whole seconds.
  const tracksChanges = isTrackingType && (await files.stat(path)).ctimeMs % 1000 !== 0;
  return { tracksChanges, ...measured };
}

/** Returns the bytes that are there already. */
export async function surveyTarget(context: JobContext): Promise<number> {
  requireRsync();
  return requireRoom(context, context.input as CopySize);
}
