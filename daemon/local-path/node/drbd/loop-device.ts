// DRBD takes only block devices, so a copy's two files each get a loop device.
import { readFile, writeFile } from 'node:fs/promises';
import { basename } from 'node:path';
import { argv } from '../../../lib/argv.ts';
import { ProgramError } from '../../../lib/run-program.ts';
import { runTethered } from './programs.ts';

export async function loopDevicesOf(file: string, signal?: AbortSignal): Promise<string[]> {
  const names = await runTethered('losetup', argv`--noheadings --output NAME --associated ${file}`, signal);
  return names.match(/\S+/g) ?? [];
}

/**
 * Runs `use` with the file's loop device, which afterwards ends as soon as DRBD does not hold it. A file never gets a
 * second device, so DRBD refuses an image that is still mounted somewhere.
 */
export async function withLoopDevice(
  file: string,
  signal: AbortSignal | undefined,
  use: (device: string) => Promise<unknown>,
): Promise<void> {
  // The volume's XFS has sectors of this size, with which direct I/O works on every disk.
  const setUp = argv`--find --show --nooverlap --sector-size 4096 ${file}`;
  const device = (await runTethered('losetup', setUp, signal)).trim();
  try {
    // Direct I/O keeps each block from being cached twice. A file system that lacks it works all the same.
    await runTethered('losetup', argv`--direct-io=on ${device}`, signal).catch((error: unknown) => {
      if (!(error instanceof ProgramError) || error.exitCode === undefined) throw error;
    });
    // A discard would release the file's reserved space.
    const discardLimit = `/sys/block/${basename(device)}/queue/discard_max_bytes`;
    if (Number(await readFile(discardLimit, 'utf8')) !== 0) await writeFile(discardLimit, '0');
    await use(device);
  } finally {
    await runTethered('losetup', argv`--detach ${device}`);
  }
}
