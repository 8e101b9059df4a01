// The entries of a data directory, and what can happen to each.
import { execFileSync } from 'node:child_process';
import {
  closeSync,
  lstatSync,
  openSync,
  readdirSync,
  readSync,
  rmSync,
  type Stats,
  symlinkSync,
  truncateSync,
  writeSync,
} from 'node:fs';
import { basename, join } from 'node:path';
import type { Random } from '../simulation/random.ts';

/** Folders with the files of users and images. Balsa has no checksums of those, and restic checks its cache, so each is damaged only as a whole. */
const opaque =
  /^(local-path\/(pvc-[^/]+|\.balsa-images\/[^/]+\/mount)|containerd\/.*\/snapshots\/\d+|kubelet-memory|restic-cache)$/;
/** These are or hold volumes' files, whose older copy counts as one that the user has restored. */
const volumeData = /^local-path(\/pvc-[^/]+|\/\.balsa-images.*)?$/;

/** Entries whose names differ only in IDs and numbers are of one kind. */
export const kindOf = (path: string): string =>
  path.replace(/(?<=\/\.\.)\d[^/]+|[\da-f-]{8,}|(?<![a-z])\d+|(?<=access-)\w+/g, '#');

/** Returns the paths of the files, folders and links below a data directory. */
export function walk(dataDir: string, folder = ''): string[] {
  return readdirSync(join(dataDir, folder), { withFileTypes: true })
    .filter((entry) => !entry.isSocket() && !entry.name.endsWith('.new'))
    .flatMap((entry) => {
      const path = join(folder, entry.name);
      return entry.isDirectory() && !opaque.test(path) ? [path, ...walk(dataDir, path)] : [path];
    })
    .sort();
}

export const isThere = (path: string): boolean => lstatSync(path, { throwIfNoEntry: false }) !== undefined;
export const remove = (path: string): void => rmSync(path, { recursive: true, force: true });

export function copy(from: string, to: string): void {
  remove(to);
  execFileSync('cp', ['-a', '--one-file-system', '--sparse=always', from, to]);
}

interface Damage {
  readonly fits: (status: Stats, path: string) => boolean;
  readonly apply: (entry: string, given: { readonly random: Random; readonly older: string }) => void;
}

const hasContent = (status: Stats): boolean => status.isFile() && status.size > 0;

export const damages: Readonly<Record<string, Damage>> = {
  missing: { fits: () => true, apply: remove },
  empty: {
    // A pod may empty its own volume.
    fits: (status, path) => hasContent(status) || (status.isDirectory() && !path.startsWith('local-path/pvc-')),
    apply(entry) {
      if (lstatSync(entry).isFile()) truncateSync(entry);
      else for (const name of readdirSync(entry)) remove(join(entry, name));
    },
  },
  cut: { fits: hasContent, apply: (entry, { random }) => truncateSync(entry, random.below(lstatSync(entry).size)) },
  flipped: {
    fits: hasContent,
    apply(entry, { random }) {
      const [file, byte, at] = [openSync(entry, 'r+'), Buffer.alloc(1), random.below(lstatSync(entry).size)];
      readSync(file, byte, 0, 1, at);
      writeSync(file, Buffer.of(byte[0] ^ (1 << random.below(8))), 0, 1, at);
      closeSync(file);
    },
  },
  // No mode stops root. With these links, reading the file fails with EIO as on a bad sector, and any use of the folder as on a bad inode.
  unreadable: {
    fits: (status) => hasContent(status) || status.isDirectory(),
    apply(entry) {
      const target = lstatSync(entry).isFile() ? '/proc/self/mem' : basename(entry);
      remove(entry);
      symlinkSync(target, entry);
    },
  },
  older: {
    fits: (status, path) => !status.isSymbolicLink() && !volumeData.test(path),
    apply: (entry, { older }) => copy(older, entry),
  },
};

const hasFiles = (folder: string): boolean =>
  readdirSync(folder, { withFileTypes: true }).some(
    (entry) => !entry.isDirectory() || hasFiles(join(folder, entry.name)),
  );

/** The pairs for the entries that a data directory has now, as `<damage>:<kind>`. */
export function pairsIn(dataDir: string): Set<string> {
  const pairsOf = (path: string): string[] => {
    const entry = join(dataDir, path);
    const status = lstatSync(entry);
    const children = status.isDirectory() ? readdirSync(entry).length : undefined;
    // containerd has a folder for each plugin that is not in use.
    if (children !== undefined && path.startsWith('containerd/root/') && !hasFiles(entry)) return [];
    // To empty a folder of one entry is to lose that entry.
    const isRepeated = (name: string): boolean => name === 'empty' && children < (opaque.test(path) ? 1 : 2);
    return Object.keys(damages)
      .filter((name) => damages[name].fits(status, path) && !isRepeated(name))
      .map((name) => `${name}:${kindOf(path)}`);
  };
  return new Set(walk(dataDir).flatMap(pairsOf));
}
