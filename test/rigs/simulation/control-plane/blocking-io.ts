import fs from 'node:fs';
import files from 'node:fs/promises';
import zlib from 'node:zlib';
import type { VirtualTime } from './virtual-time.ts';

const fileCalls = [
  'chmod',
  'lstat',
  'mkdir',
  'readFile',
  'readdir',
  'readlink',
  'realpath',
  'rename',
  'rm',
  'rmdir',
  'stat',
  'statfs',
  'symlink',
  'unlink',
] as const;

/** Makes the product's file, zlib and signing calls finish at once. Virtual time would race ahead of a call that waits for a thread. */
export function blockIo(time: VirtualTime): void {
  for (const name of fileCalls) {
    const call = fs[`${name}Sync`] as (...args: unknown[]) => unknown;
    time.replace(files, { [name]: async (...args: unknown[]) => call(...args) });
  }
  for (const name of ['gzip', 'gunzip'] as const)
    time.replace(zlib, { [name]: (data: Buffer, ...rest) => rest.at(-1)(null, zlib[`${name}Sync`](data)) });
  // Nothing verifies the tokens that helm gets.
  time.replace(crypto.subtle, { sign: async () => new ArrayBuffer(64) });
  time.replace(fs, {
    watch() {
      throw new Error('a simulated directory is polled');
    },
  });
}
