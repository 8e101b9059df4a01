// Shows a directory to a program, in a mount namespace that ends with the program.
import { basename, join } from 'node:path';
import { type LocalPath, parseDirectoryName } from '../../../apimachinery/local-path.ts';
import { runProgram } from '../../../lib/run-program.ts';

export type CommandLine = [program: string, ...args: string[]];
export type Wrap = (program: string, args: readonly string[]) => CommandLine;

/** Stays empty on the host. */
const viewsDirectory = '/run/balsa-volumes';

/** The same for a claim on every node. */
export function viewPathOf({ path }: LocalPath): string {
  const claim = parseDirectoryName(path)?.claim;
  return claim === undefined ? join(viewsDirectory, basename(path)) : join(viewsDirectory, claim.namespace, claim.name);
}

/** Only options that busybox has too. A kernel or a `mount` that does not know nosymfollow ignores it. */
const script = `set -e
mkdir -p ${viewsDirectory}
mount -n -t tmpfs -o mode=700 tmpfs ${viewsDirectory}
mkdir -p "$2"
mount -n -o bind "$1" "$2"
mount -n --make-private "$2"
mount -n -o remount,bind,ro,nodev,nosuid,noexec,nosymfollow none "$2"
shift 2
exec "$@"`;

/** The namespace follows the host's unmounts, so that a long backup keeps no other disk busy. */
export const wrapperFor =
  (directory: string, path: string): Wrap =>
  (program, args) => [
    'unshare',
    ...['-m', '--propagation', 'slave', '/bin/sh', '-c', script, 'view', directory, path, program, ...args],
  ];

/** Rejects if the view cannot be mounted. False if programs would follow symbolic links in it. */
export async function blocksLinks(wrap: Wrap, path: string, signal: AbortSignal): Promise<boolean> {
  const [program, ...args] = wrap('tail', ['-n', '50', '/proc/self/mountinfo']);
  const { stdout } = await runProgram(program, args, { signal, isTethered: true });
  return stdout
    .split('\n')
    .map((line) => line.split(' '))
    .some(([, , , , point, options]) => point === path && options?.split(',').includes('nosymfollow'));
}
