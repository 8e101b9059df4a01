// What the loop devices below a DRBD device are busy with.
import { readdirSync, readFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { ifMissing } from '../../../../lib/errors.ts';

/** The reads or the writes of one loop device. */
export interface DiskQueue {
  readonly name: string;
  readonly pending: number;
  readonly completed: number;
}

/** Empty for a device that is not in use, or has just gone. */
function attributeOf(device: string, name: string): string {
  try {
    return readFileSync(`/sys/block/${device}/${name}`, 'utf8').trim();
  } catch (error) {
    return ifMissing('')(error);
  }
}

/**
 * Starts no program, and waits for no disk. The devices are found by their files, whose directory ends with the copy's
 * ID, because only a kernel with the device mapper lists them below DRBD's device.
 */
export function readDiskQueues(copyId: string): DiskQueue[] {
  const isOfCopy = (device: string): boolean =>
    device.startsWith('loop') && dirname(attributeOf(device, 'loop/backing_file')).endsWith(`.${copyId}`);
  return readdirSync('/sys/block')
    .filter(isOfCopy)
    .flatMap((device) => {
      const numbersIn = (name: string): number[] => attributeOf(device, name).split(/\s+/).map(Number);
      const [pendingReads = 0, pendingWrites = 0] = numbersIn('inflight');
      const { 0: reads = 0, 4: writes = 0 } = numbersIn('stat');
      return [
        { name: `${device} reads`, pending: pendingReads, completed: reads },
        { name: `${device} writes`, pending: pendingWrites, completed: writes },
      ];
    });
}
