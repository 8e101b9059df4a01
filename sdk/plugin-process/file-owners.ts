import { lstatSync, readlinkSync } from 'node:fs';
import { dirname, isAbsolute, join } from 'node:path';

const maxLinks = 40;

/**
 * Throws if a user other than root and this one could change what the absolute `path` leads to: the file, a directory on the way,
 * or a link. A plug-in runs as root, so that user could become root.
 */
export function requireTrustedOwners(path: string): void {
  const remaining = path.split('/');
  let directory = '/';
  for (let links = 0; remaining.length > 0;) {
    const current = join(directory, remaining.shift()!);
    const status = lstatSync(current);
    if (status.uid !== 0 && status.uid !== process.getuid!())
      throw new Error(`${current} belongs to the user ${status.uid}, who could run code as root: chown it to root`);
    if (status.isSymbolicLink()) {
      if (++links > maxLinks) throw new Error(`${path}: too many symbolic links`);
      const target = readlinkSync(current);
      remaining.unshift(...target.split('/'));
      directory = isAbsolute(target) ? '/' : dirname(current);
      continue;
    }
    // In a sticky directory, such as /tmp, others cannot replace what is root's.
    const isSticky = status.isDirectory() && (status.mode & 0o1000) !== 0;
    const othersWrite = status.mode & (status.gid === 0 ? 0o002 : 0o022);
    if (othersWrite !== 0 && !isSticky)
      throw new Error(`others may write to ${current}, and could run code as root: run chmod go-w on it`);
    directory = current;
  }
}
