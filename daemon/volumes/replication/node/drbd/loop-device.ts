// DRBD takes only block devices, so a copy's two files each get a loop device.
import { readFile, writeFile } from 'node:fs/promises';
import { basename } from 'node:path';
import { argv } from '../../../../lib/argv.ts';
import { retry } from '../../../../lib/retry.ts';
import { ProgramError } from '../../../../lib/run-program.ts';
import { runTethered } from './programs.ts';
import { makeWritesDurable, setWriteCache } from './write-cache.ts';

type Signal = AbortSignal | undefined;

const losetup = async (args: readonly string[], signal?: Signal): Promise<string> =>
  (await runTethered('losetup', args, signal)).trim();

async function loopDevicesOf(file: string, signal: Signal) {
  const table = await losetup(argv`--noheadings --raw --output NAME,AUTOCLEAR --associated ${file}`, signal);
  return [...table.matchAll(/^(\S+) ([01])$/gm)].map(([, path = '', flag]) => ({ path, endsByItself: flag === '1' }));
}

/** The kernel would keep `write through` for the device's next user, and drop that user's flushes. */
async function detach(device: string, signal?: Signal): Promise<void> {
  await setWriteCache(device, 'write back');
  await losetup(argv`--detach ${device}`, signal);
}

/**
 * Ends the file's devices, and returns all that it had. A device that ends by itself is left alone, because its name
 * may be another file's a moment later.
 */
export async function releaseLoopDevices(file: string, signal: Signal): Promise<string[]> {
  const devices = await loopDevicesOf(file, signal);
  for (const { path, endsByItself } of devices) if (!endsByItself) await detach(path, signal);
  return devices.map(({ path }) => path);
}

export async function growLoopDevices(file: string, signal: Signal): Promise<void> {
  for (const { path } of await loopDevicesOf(file, signal)) await losetup(argv`--set-capacity ${path}`, signal);
}

/** Writes through another device would pass by DRBD. */
async function requireUnused(file: string, signal: Signal): Promise<void> {
  const [device] = await releaseLoopDevices(file, signal);
  if (device !== undefined) throw new Error(`${file} is still in use as ${device}: unmount that device`);
}

async function createLoopDevice(file: string, signal: Signal): Promise<string> {
  // The volume's XFS has sectors of this size, with which direct I/O works on every disk.
  const setUp = argv`--find --show --sector-size 4096 ${file}`;
  // Direct I/O keeps each block from being cached twice. A file system that lacks it works all the same.
  return losetup(argv`--direct-io=on ${setUp}`, signal).catch(async (error: unknown) => {
    if (!(error instanceof ProgramError) || error.exitCode === undefined) throw error;
    await releaseLoopDevices(file, signal);
    return losetup(setUp, signal);
  });
}

/**
 * Runs `use` with a new loop device for the file, which afterwards ends as soon as DRBD does not hold it.
 * With `isWriteThrough`, it may instead need `releaseLoopDevices`.
 */
export async function withLoopDevice(
  file: string,
  signal: Signal,
  use: (device: string) => Promise<unknown>,
  { isWriteThrough = false } = {},
): Promise<void> {
  // udev keeps a device open for a moment after each change.
  await retry(() => requireUnused(file, signal), { intervalMs: 500, maxAttempts: 10, signal });
  const needsNoFlush = isWriteThrough && (await makeWritesDurable(file, signal));
  const device = await createLoopDevice(file, signal);
  try {
    await setWriteCache(device, needsNoFlush ? 'write through' : 'write back');
    // A discard would release the file's reserved space.
    const discardLimit = `/sys/block/${basename(device)}/queue/discard_max_bytes`;
    if (Number(await readFile(discardLimit, 'utf8')) !== 0) await writeFile(discardLimit, '0');
    await use(device);
  } catch (error) {
    await detach(device);
    throw error;
  }
  if (!needsNoFlush) await detach(device);
}
