import { randomBytes } from 'node:crypto';
import { open, unlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { SnapshotFileError } from '../../../store/snapshot/snapshot-file.ts';

/**
 * Writes a snapshot to a file that has no name in `directory`, so that not even a crash leaves the cluster's keys there, and
 * gives `use` a path to it. Errors about the file call it `shownAs`.
 */
export async function withUnnamedFile<T>(
  { directory, shownAs }: { readonly directory: string; readonly shownAs: string },
  content: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
  use: (path: string) => Promise<T>,
): Promise<T> {
  const name = join(directory, `.balsa-${randomBytes(8).toString('hex')}`);
  const file = await open(name, 'wx', 0o600);
  const path = `/proc/self/fd/${file.fd}`;
  try {
    await unlink(name);
    await writeFile(file, content);
    return await use(path);
  } catch (error) {
    throw error instanceof SnapshotFileError ? new SnapshotFileError(error.message.replace(path, shownAs)) : error;
  } finally {
    await file.close();
  }
}
