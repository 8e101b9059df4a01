// Finds writes that neither a freeze nor a stop of the volume's pods prevents: those of a process on the host, or of a
// pod whose hostPath lies above the volume.
import { mountsDirectory, runBriefly, wrapperFor } from './private-mount.ts';

export const outsideWriterNote = 'something other than its pods wrote to the volume meanwhile';

const scanTimeoutMs = 3_600_000;

/** A ctime far in the future is from before the clock was set back. A directory that vanishes changes its parent. */
const script = `find "$1" -ignore_readdir_race -newerct "@$2" ! -newerct '1 minute' -printf changed -quit`;

/** Whether a file has changed since that time. The file system must take its timestamps from this node's clock. */
export async function hasChangedSince(directory: string, sinceMs: number, signal: AbortSignal): Promise<boolean> {
  const path = `${mountsDirectory}/volume`;
  // `Date.now()` rounds down.
  const since = String((sinceMs + 1) / 1000);
  const find = wrapperFor({ directory }, path)('/bin/sh', ['-c', script, 'sh', path, since]);
  return (await runBriefly(find, { signal, timeoutMs: scanTimeoutMs })) !== '';
}
