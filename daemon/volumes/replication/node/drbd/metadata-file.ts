// The size of the file with DRBD's superblock, activity log and bitmap.
import { constants } from 'node:fs';
import { dirname } from 'node:path';
import { argv } from '../../../../lib/argv.ts';
import { isolatedFiles } from '../../../../lib/isolated-files/isolated-files.ts';
import { runTethered } from './programs.ts';

export interface CopyFiles {
  readonly dataFile: string;
  readonly metadataFile: string;
}

const MiB = 2 ** 20;
/** Where the superblock has the metadata's size, in sectors of 512 bytes. */
const sizeOffset = 64;

/** The timeout is long, because a sync may have to wait behind the resyncs of other volumes. */
export const diskOf = (file: string, signal?: AbortSignal) =>
  isolatedFiles(dirname(file), { signal, timeoutMs: 120_000 });

/** A bit for each 4 KiB of data, and room for the superblock and the activity log. */
const metadataBytesFor = (dataBytes: number): number => (Math.ceil(dataBytes / 4096 / 8 / MiB) + 1) * MiB;

/** Makes the file large enough for the data. Returns whether it has grown. */
export async function reserveMetadata({ dataFile, metadataFile }: CopyFiles, signal?: AbortSignal): Promise<boolean> {
  const disk = diskOf(metadataFile, signal);
  const bytes = metadataBytesFor((await disk.stat(dataFile)).size);
  if ((await disk.stat(metadataFile)).size >= bytes) return false;
  await runTethered('fallocate', argv`--length ${bytes} ${metadataFile}`, signal);
  await disk.sync(metadataFile);
  return true;
}

/**
 * Takes back a growth that DRBD has not seen. If the size differs from the superblock's at an attach, the kernel
 * overwrites the bitmap before it has read it, and so forgets which blocks have changed.
 */
export async function trimMetadata(file: string, signal?: AbortSignal): Promise<void> {
  const disk = diskOf(file, signal);
  const opened = await disk.open(file, constants.O_RDONLY);
  const field = await opened.read(4, sizeOffset).finally(() => opened.close());
  const bytes = field.length === 4 ? field.readUInt32BE() * 512 : 0;
  // A damaged superblock is left for drbdmeta to report.
  if (bytes === 0 || bytes % MiB !== 0 || bytes >= (await disk.stat(file)).size) return;
  await runTethered('truncate', argv`--size ${bytes} ${file}`, signal);
}
