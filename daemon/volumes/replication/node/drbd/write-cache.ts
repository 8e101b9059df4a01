// If DRBD 8.4 suspends a device while the disk is busy with an empty flush, it never completes that
// flush, and only a reboot frees the volume. The request is not in DRBD's transfer log, from which
// `resume-io` works.
//
// So a copy's file gets the attribute `S`, which makes each write durable on both nodes before it
// completes, and its loop device is `write through`. A flush is then open for microseconds instead
// of a disk's latency, which makes the hang unlikely, but not impossible. The kernel keeps that
// setting for the loop device's next user, so Balsa resets it before it detaches the device.
//
// Where the host cannot do this, flushes go to the disk. A node reports a request that stays open
// as `isStalled`.
import { readFile, writeFile } from 'node:fs/promises';
import { release } from 'node:os';
import { basename, dirname } from 'node:path';
import { argv } from '../../../../lib/argv.ts';
import { isolatedFiles } from '../../../../lib/isolated-files/isolated-files.ts';
import { runTethered } from './programs.ts';

/** The types, as `statfs` has them, of the file systems that obey the attribute for synchronous updates. */
const obeyingFileSystems = { ext4: 0xef53, xfs: 0x58465342, btrfs: 0x9123683e };

/** Why a file on that kernel and file system cannot have synchronous writes, or undefined if it can. */
export function whyWritesNeedFlushes(kernelRelease: string, fileSystemType: number): string | undefined {
  const [major = 0, minor = 0] = kernelRelease.split(/\D/).map(Number);
  // Before Linux 6.1, a loop device with direct I/O may ignore the attribute.
  if (major < 6 || (major === 6 && minor < 1)) return `Linux ${major}.${minor} is older than 6.1`;
  if (Object.values(obeyingFileSystems).includes(fileSystemType >>> 0)) return undefined;
  return 'the file system is not ext4, XFS or btrfs';
}

/** Makes every write to the file wait until it is durable. Returns false if this host cannot do that. */
export async function makeWritesDurable(file: string, signal: AbortSignal | undefined): Promise<boolean> {
  const { type } = await isolatedFiles(dirname(file), { signal }).statfs(file);
  if (whyWritesNeedFlushes(release(), type) !== undefined) return false;

  await runTethered('chattr', argv`+S ${file}`, signal);
  return true;
}

/** With `write through`, the kernel answers the device's flushes at once. */
export async function setWriteCache(device: string, mode: 'write back' | 'write through'): Promise<void> {
  const file = `/sys/block/${basename(device)}/queue/write_cache`;
  if ((await readFile(file, 'utf8')).trim() !== mode) await writeFile(file, mode);
}
