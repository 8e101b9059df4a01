import fs, { type Dirent } from 'node:fs';

type Result<T = unknown> = T | Promise<T>;

/** The file system calls that write a new version of the payload: the files of a ConfigMap, Secret or similar volume. */
export interface PayloadFiles {
  mkdir(path: string, options: fs.MakeDirectoryOptions): Result;
  mkdtemp(prefix: string): Result<string>;
  readdir(path: string, options: { withFileTypes: true }): Result<Dirent[]>;
  writeFile(path: string, data: Buffer): Result;
  chmod(path: string, mode: number): Result;
  symlink(target: string, path: string): Result;
  rename(from: string, to: string): Result;
}

/**
 * Asynchronous calls. They are used on a disk, because a disk may hang, and for a payload so large that it would block
 * the event loop.
 */
export const pooledFiles: PayloadFiles = fs.promises;

/** Synchronous calls, for a few small files on a tmpfs. A call through the thread pool takes about nine times the CPU time. */
export const synchronousFiles: PayloadFiles = {
  mkdir: fs.mkdirSync,
  mkdtemp: fs.mkdtempSync,
  readdir: fs.readdirSync,
  writeFile: fs.writeFileSync,
  chmod: fs.chmodSync,
  symlink: fs.symlinkSync,
  rename: fs.renameSync,
};
