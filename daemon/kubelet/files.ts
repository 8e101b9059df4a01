import { readdir, rm } from 'node:fs/promises';
import { refuseMountsBelow } from './mount-table.ts';

/** For `catch`: a file that is not there returns `fallback`; any other error is thrown again. */
export const ifMissing =
  <T>(fallback: T) =>
  (error: NodeJS.ErrnoException): T => {
    if (error.code === 'ENOENT') return fallback;
    throw error;
  };

/** The names in a directory; none when it does not exist. */
export const namesIn = (directory: string): Promise<string[]> => readdir(directory).catch(ifMissing([]));

/** Removes a directory with all in it. Rejects, and removes nothing, while anything is mounted on or below it. */
export async function removeTree(directory: string): Promise<void> {
  await refuseMountsBelow(directory);
  await rm(directory, { recursive: true, force: true });
}
