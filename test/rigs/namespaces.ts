import { execFileSync } from 'node:child_process';
import { runAgain } from '../harness/commands.ts';

const marker = 'BALSA_RIG_NAMESPACES';

/** Starts the program `file` again with mounts of its own, and further arguments of unshare. Does not return outside. */
export function enterNamespaces(file: string, ...unshare: string[]): void {
  if (process.env[marker] === undefined)
    process.exit(runAgain(file, ['unshare', '--mount', ...unshare], { [marker]: '1' }));
  execFileSync('mount', ['-t', 'tmpfs', '-o', 'X-mount.mkdir', 'tmpfs', '/run/netns']);
}
