// Reads and writes the files that the kubelet creates in its own directories and mounts into containers, such as
// /etc/hosts. A container can change their content and size, and can hold a file lease (fcntl) on them. But it cannot
// replace them, and they are never on a network share that could hang, so they are accessed without a child process.
import { constants, fstatSync, type Stats } from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';

const { O_CREAT, O_NOFOLLOW, O_NONBLOCK, O_RDONLY, O_RDWR } = constants;

async function withRegularFile<T>(
  path: string,
  flags: number,
  mode: number,
  use: (file: FileHandle, status: Stats) => Promise<T>,
): Promise<T> {
  await using file = await open(path, flags | O_NOFOLLOW | O_NONBLOCK, mode);
  // The inode of an open file is in memory, so this waits for no disk.
  const status = fstatSync(file.fd);
  if (!status.isFile()) throw new Error(`${path} is not a regular file`);
  return await use(file, status);
}

async function read(file: FileHandle, length: number, position: number): Promise<Buffer> {
  const { buffer, bytesRead } = await file.read(Buffer.alloc(length), 0, length, position);
  return buffer.subarray(0, bytesRead);
}

/** The last `maxBytes` of the file. */
export const readMountedFile = (path: string, maxBytes: number): Promise<Buffer> =>
  withRegularFile(path, O_RDONLY, 0, (file, { size }) => read(file, maxBytes, Math.max(0, size - maxBytes)));

/**
 * Creates or updates the file. It is rewritten in place, not replaced, because running containers have this inode
 * mounted. A rewrite leaves the file empty for a moment, so it is skipped if the content is already right.
 */
export const writeMountedFile = (path: string, text: string, mode: number): Promise<void> =>
  withRegularFile(path, O_RDWR | O_CREAT, mode, async (file, { size, mode: presentMode }) => {
    const content = Buffer.from(text);
    if (size !== content.length || !content.equals(await read(file, size, 0))) {
      if (size > 0) await file.truncate();
      await file.writeFile(content);
    }
    if ((presentMode & 0o7777) !== mode) await file.chmod(mode);
  });
