// The facts about a directory that decide how it is copied.
import { createInterface } from 'node:readline';
import { isInstalled } from '../../../../lib/program-path.ts';
import type { Wrap } from '../../../backups/node/reading/private-mount.ts';
import type { CopySize } from '../../rules/copy-pass.ts';
import { runCopyProgram, shell } from './copy-program.ts';

export function requireRsync(): void {
  if (!isInstalled('rsync')) throw new Error('rsync is not installed: install the package rsync');
}

/** Counts the bytes in the holes of large sparse files, such as the disks of virtual machines. */
export async function holeBytesIn(path: string, signal: AbortSignal, wrap?: Wrap): Promise<number> {
  // Files may vanish meanwhile.
  const list = shell(String.raw`find "$1/" -xdev -type f -size +64M -printf '%s %b\n' >&3 2>/dev/null || :`, path);
  let bytes = 0;
  await runCopyProgram(wrap?.(list[0], list.slice(1)) ?? list, signal, (socket) =>
    createInterface({ input: socket }).on('line', (line) => {
      const [length = 0, blocks = 0] = line.split(' ').map(Number);
      bytes += Math.max(0, length - blocks * 512);
    }),
  );
  return bytes;
}

export const isSparse = ({ usedBytes }: CopySize, holeBytes: number): boolean => holeBytes > usedBytes / 4;
