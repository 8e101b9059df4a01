import { execFileSync } from 'node:child_process';
import { temporaryDirectory } from '../../daemon/lib/testing/temporary-directory.ts';

/** Mounts a tmpfs on a new directory, and returns that. It goes after the teardowns that the test registers later. */
export function mountTmpfs(t: { teardown(handler: () => void): void }, options: string): string {
  const directory = temporaryDirectory(t);
  execFileSync('mount', ['-t', 'tmpfs', '-o', options, 'tmpfs', directory]);
  t.teardown(() => void execFileSync('umount', ['--lazy', directory]));
  return directory;
}
