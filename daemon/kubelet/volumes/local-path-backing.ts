// Makes, renames and removes the directory of a local-path volume, with whatever enforces its size.
import type { PersistentVolume } from '../../apimachinery/types/core-v1.ts';
import { isolatedFiles } from '../../lib/isolated-files/isolated-files.ts';
import { runProgram } from '../../lib/run-program.ts';
import { mountsBelow, refuseMountsBelow } from '../mount-table.ts';

/** Millions of files take their time. */
const removeTimeoutMs = 3_600_000;

/** Has an existing directory ready for use. */
export async function openDirectory(path: string, _volume: PersistentVolume, signal?: AbortSignal): Promise<void> {
  await isolatedFiles(path, { signal }).stat(path);
}

/** Makes a directory for the volume's files unless it exists, and opens it. */
export async function makeDirectory(path: string, volume: PersistentVolume, signal?: AbortSignal): Promise<void> {
  await isolatedFiles(path, { signal }).mkdir(path, { recursive: true });
  await openDirectory(path, volume, signal);
}

/** Why `renameDirectory` would fail; undefined if nothing says so. */
export async function whyNotRenamed(path: string): Promise<string | undefined> {
  const [mounted] = await mountsBelow(path, isolatedFiles(path));
  return mounted && `something is mounted on ${mounted}`;
}

/** Renames atomically and durably. `openDirectory` has the directory ready for use again. */
export async function renameDirectory(from: string, to: string, signal?: AbortSignal): Promise<void> {
  await isolatedFiles(to, { signal }).renameDurably(from, to);
}

/** Rejects, and removes nothing, while anything else is mounted on or below it. */
export async function removeDirectory(path: string, signal?: AbortSignal): Promise<void> {
  await refuseMountsBelow(path, isolatedFiles(path, { signal }));
  await runProgram('rm', ['-rf', '--', path], { signal, timeoutMs: removeTimeoutMs });
}
