import { randomBytes } from 'node:crypto';
import { open, realpath, unlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';

/**
 * Writes `content` to a file that has no name in `directory`, so that not even a crash leaves it behind. `use` gets a path at which this
 * process and its children can open the file.
 */
export async function withUnnamedFile<T>(
  directory: string,
  content: string | AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
  use: (path: string) => Promise<T>,
): Promise<T> {
  const name = join(directory, `.balsa-${randomBytes(8).toString('hex')}`);
  await using file = await open(name, 'wx', 0o600);
  await unlink(name);
  await writeFile(file, content);
  return await use(`${await realpath('/proc/self')}/fd/${file.fd}`);
}
