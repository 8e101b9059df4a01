// A fence keeps this node's pods off a volume that an operation has taken, whatever the checkpoint or an earlier read says.
import { mkdir, readlink, rm, symlink } from 'node:fs/promises';
import { join } from 'node:path';
import { ifMissing } from '../../../lib/errors.ts';
import { isolatedFiles } from '../../../lib/isolated-files/isolated-files.ts';

/** A symbolic link for each volume, to the operation's ID. A link takes no block, so a volume can leave a full disk. */
const fencesDirectory = (dataDir: string): string => join(dataDir, 'kubelet');
const fencePath = (dataDir: string, volume: string): string => join(fencesDirectory(dataDir), `fence-${volume}`);

/** The ID of the operation that has fenced the volume. */
export const fenceOf = (dataDir: string, volume: string): Promise<string | undefined> =>
  readlink(fencePath(dataDir, volume)).catch(ifMissing(undefined));

export async function removeFence(dataDir: string, volume: string): Promise<void> {
  if ((await fenceOf(dataDir, volume)) === undefined) return;
  await rm(fencePath(dataDir, volume), { force: true });
  // The removal is synced, because a fence that reappeared after a power cut would claim that the files have not
  // changed since the copy.
  await isolatedFiles(dataDir).sync(fencesDirectory(dataDir));
}

export async function addFence(dataDir: string, volume: string, operation: string): Promise<void> {
  if ((await fenceOf(dataDir, volume)) !== operation) {
    await mkdir(fencesDirectory(dataDir), { recursive: true });
    await rm(fencePath(dataDir, volume), { force: true });
    await symlink(operation, fencePath(dataDir, volume));
  }
  await isolatedFiles(dataDir).sync(fencesDirectory(dataDir));
}
