// The trash of deleted volumes counts as free space. Whatever would evict, refuse or report for lack of space asks here
// first, and the trash then erases its oldest entries.
import type { DiskUnit } from './disk-usage.ts';
import { freeSpaceAt } from './free-space.ts';

export interface TrashSpace {
  /** What the entries on a disk take. `disk` is as in `FreeSpace`, or the name of a ZFS pool. */
  sizeOn(disk: string): Promise<Record<DiskUnit, number>>;
  /** What the entries beside the volumes in these directories take, as far as they have been measured. */
  bytesIn(directories: readonly string[]): number;
  /** Erases a disk's entries, oldest first, while `isShort`. Returns false if the shortage outlasts them. */
  giveWay(disk: string, isShort: () => Promise<boolean>): Promise<boolean>;
}

const noTrash: TrashSpace = {
  sizeOn: async () => ({ bytes: 0, inodes: 0 }),
  bytesIn: () => 0,
  giveWay: async (_, isShort) => !(await isShort()),
};

let current = noTrash;

/** The trash of the kubelet in this process. A server without a kubelet has none. */
export const trashSpace = (): TrashSpace => current;

export function setTrashSpace(trash: TrashSpace): Disposable {
  current = trash;
  return {
    [Symbol.dispose]() {
      if (current === trash) current = noTrash;
    },
  };
}

/** Frees that many bytes on a directory's disk. Erases nothing if they would not be free even with an empty trash. */
export async function makeRoom(directory: string, bytes: number): Promise<void> {
  if (current === noTrash) return;
  const { disk, availableBytes } = await freeSpaceAt(directory);
  if (availableBytes >= bytes || availableBytes + (await current.sizeOn(disk)).bytes < bytes) return;
  await current.giveWay(disk, async () => (await freeSpaceAt(directory)).availableBytes < bytes);
}
