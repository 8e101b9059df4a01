// Shows a directory to a program, in a mount namespace that ends with the program.
import { basename, join } from 'node:path';
import { ProgramError, type ProgramOptions, runProgram } from '../../../../lib/run-program.ts';
import { type LocalPath, parseDirectoryName } from '../../../directories/rules/volume.ts';

export type CommandLine = [program: string, ...args: string[]];
export type Wrap = (program: string, args: readonly string[]) => CommandLine;

export interface MountSource {
  readonly directory: string;
  /** The file of an XFS file system. `directory` is then a path in that file system. */
  readonly image?: string;
  readonly isWritable?: boolean;
}

/** The parent of the read-only mounts. It stays empty on the host, because each mount is in a private namespace. */
export const mountsDirectory = '/run/balsa-volumes';

/** Returns the path of a volume's read-only mount, which is the same for a claim on every node. */
export function mountPathOf({ path }: LocalPath): string {
  const claim = parseDirectoryName(path)?.claim;
  return claim === undefined
    ? join(mountsDirectory, basename(path))
    : join(mountsDirectory, claim.namespace, claim.name);
}

const imagePoint = `${mountsDirectory}/.image`;

/** The script uses only options that busybox has too. A kernel or a `mount` that does not know nosymfollow ignores it. */
const script = `set -e
mkdir -p ${mountsDirectory}
mount -n -t tmpfs -o mode=700 tmpfs ${mountsDirectory}
mkdir -p "$3" ${imagePoint}
[ -z "$2" ] || mount -n -t xfs -o loop,ro,nouuid,norecovery "$2" ${imagePoint}
mount -n -o bind "$1" "$3"
mount -n --make-private "$3"
mount -n -o "remount,bind,$4,nodev,nosuid,noexec,noatime,nosymfollow" none "$3"
shift 4
exec "$@"`;

/** The namespace follows the host's unmounts, so that a long backup keeps no other disk busy. */
export function wrapperFor({ directory, image, isWritable }: MountSource, path: string): Wrap {
  const source = image === undefined ? [directory, ''] : [join(imagePoint, directory), image];
  const mount = ['/bin/sh', '-c', script, 'view', ...source, path, isWritable ? 'rw' : 'ro'];
  return (program, args) => ['unshare', '-m', '--propagation', 'slave', ...mount, program, ...args];
}

const maxQuotedLength = 300;

/** Runs a tethered program, and returns its output. An error has the program's first complaint, without the long command line. */
export async function runBriefly([program, ...args]: CommandLine, options: ProgramOptions): Promise<string> {
  try {
    return (await runProgram(program, args, { ...options, isTethered: true })).stdout;
  } catch (cause) {
    if (!(cause instanceof ProgramError)) throw cause;
    throw new Error(cause.stderr.split('\n')[0]?.slice(-maxQuotedLength) || cause.reason, { cause });
  }
}

/** Rejects if the volume cannot be mounted. False if programs would follow symbolic links in it. */
export async function blocksLinks(wrap: Wrap, path: string, signal: AbortSignal): Promise<boolean> {
  return (await runBriefly(wrap('cat', ['/proc/self/mountinfo']), { signal }))
    .split('\n')
    .map((line) => line.split(' '))
    .some(([, , , , point, options]) => point === path && options?.split(',').includes('nosymfollow'));
}
