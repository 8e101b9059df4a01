import { readdirSync } from 'node:fs';
import { join } from 'node:path';

export const projectRoot = join(import.meta.dirname, '../..');

/** Directories that tools write, as in .gitignore. */
const generated = new Set([
  '.git',
  '.tap',
  '.vagrant',
  'build',
  'dist',
  'native/build',
  'proto/generated',
  'daemon/apimachinery/types',
]);

/** Returns the project's own files, sorted and relative to `root`. Needs no git, so it works in a tarball. */
export function projectFiles(root: string = projectRoot): string[] {
  const below = (directory: string): string[] =>
    readdirSync(join(root, directory), { withFileTypes: true }).flatMap((entry) => {
      const path = join(directory, entry.name);
      if (entry.name === 'node_modules' || generated.has(path)) return [];
      return entry.isDirectory() ? below(path) : entry.isFile() ? [path] : [];
    });
  return below('').sort();
}
