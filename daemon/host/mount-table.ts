import { readFile, realpath } from 'node:fs/promises';
import { basename, dirname, join, relative, resolve } from 'node:path';
import { argv } from '../lib/argv.ts';
import type { Files } from '../lib/isolated-files/isolated-files.ts';
import { type ProgramError, runProgram } from '../lib/run-program.ts';

export interface MountPoint {
  readonly id: string;
  readonly parentId: string;
  readonly device: string;
  /** The type of the file system. */
  readonly type: string;
  /** The directory of the file system that is mounted. */
  readonly root: string;
  readonly path: string;
  /** The options of the mount itself, not of its file system. */
  readonly options: string;
  readonly fileSystemOptions: string;
  /** True if mounts below this one propagate to and from other mount namespaces. */
  readonly shared: boolean;
  /** For an overlay mount, the directory that receives writes. */
  readonly upperDirectory: string | undefined;
  /** True if the mount's files can have SELinux labels. */
  readonly hasLabels: boolean;
  readonly isSourceDeleted: boolean;
}

let hasMounts = true;

/** For a process whose nodes are all simulated: they mount nothing, and their host may have no /proc. */
export function assumeNoMounts(): void {
  hasMounts = false;
}

/** Everything that is mounted, in the order it was. Paths have spaces and the like written in octal. */
export async function mountPoints(pid: number | 'self' = 'self'): Promise<MountPoint[]> {
  if (!hasMounts) return [];
  const decode = (text: string): string =>
    text.replace(/\\(\d{3})/g, (_, octal: string) => String.fromCharCode(Number.parseInt(octal, 8)));
  const lines = (await readFile(`/proc/${pid}/mountinfo`, 'utf8')).trimEnd().split('\n');
  return lines.map((line) => {
    const fields = line.split(' ');
    // Optional fields stand between the sixth and a lone dash.
    const shared = fields.slice(6, fields.indexOf('-')).some((field) => field.startsWith('shared:'));
    const upper = /(?:^|,)upperdir=([^,]+)/.exec(fields.at(-1) ?? '')?.[1];
    const hasLabels = /(^|,)seclabel(,|$)/.test(fields.at(-1) ?? '');
    return {
      id: fields[0] ?? '',
      parentId: fields[1] ?? '',
      device: fields[2] ?? '',
      type: fields[fields.indexOf('-') + 1] ?? '',
      root: decode(fields[3] ?? ''),
      path: decode(fields[4] ?? ''),
      options: fields[5] ?? '',
      fileSystemOptions: fields.at(-1) ?? '',
      shared,
      upperDirectory: upper && decode(upper),
      hasLabels,
      isSourceDeleted: fields[3]?.endsWith('//deleted') === true,
    };
  });
}

/** Whether `path` is the directory or lies in it. */
export const isBelow = (path: string, directory: string): boolean =>
  path === directory || path.startsWith(directory === '/' ? '/' : `${directory}/`);

/** Pass isolated files for a path whose parent may be on a share. */
type Resolver = Pick<Files, 'realpath'>;

/** The path as the mount table has it; undefined when its parent does not exist. */
async function tablePath(path: string, files: Resolver = { realpath }): Promise<string | undefined> {
  // The last part is left alone: asking what is mounted there could take forever.
  const parent = await files.realpath(dirname(path)).catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT') return undefined;
    throw error;
  });
  return parent === undefined ? undefined : join(parent, basename(path));
}

export async function isMountPoint(path: string, files?: Resolver): Promise<boolean> {
  const real = await tablePath(path, files);
  return real !== undefined && (await mountPoints()).some((mount) => mount.path === real);
}

/** The topmost mount on `path` itself. */
export async function mountAt(path: string): Promise<MountPoint | undefined> {
  const real = await tablePath(path);
  return (await mountPoints()).findLast((mount) => mount.path === real);
}

const sharedFileSystems =
  /^(nfs4?|cifs|smb3|ceph|9p|virtiofs|vboxsf|gfs2|ocfs2|lustre|beegfs|gpfs|fuse\.(glusterfs|ceph-fuse|sshfs|juicefs|mfs|seaweedfs|rclone|s3fs))$/;

/** Whether several hosts can mount a file system of this type at once. */
export const isSharedFileSystem = (type: string): boolean => sharedFileSystems.test(type);

/** The mount that holds a real path. */
export const mountOf = async (real: string): Promise<MountPoint | undefined> =>
  (await mountPoints())
    .filter(({ path }) => isBelow(real, path))
    .sort((a, b) => a.path.length - b.path.length)
    .at(-1);

/** The mount point of the file system that holds a real path. */
export const mountPointOf = async (real: string): Promise<string> => (await mountOf(real))?.path ?? '/';

/** The options of the file system at a mount point, such as `prjquota`. */
export const fileSystemOptionsOf = async (point: string): Promise<string[]> =>
  (await mountPoints()).findLast(({ path }) => path === point)?.fileSystemOptions.split(',') ?? [];

/** The options of what a process has mounted at `path`; undefined if that is nothing, or the process has ended. */
export async function mountOptionsSeenBy(pid: number, path: string): Promise<string[] | undefined> {
  const all = await mountPoints(pid).catch(() => []);
  return all.findLast((mount) => mount.path === resolve('/', path))?.options.split(',');
}

/** Whether the file system that is mounted at `path` keeps SELinux labels. */
export async function hasSeLinuxLabels(path: string): Promise<boolean> {
  return (await mountAt(path))?.hasLabels === true;
}

/** Whether `path` is a bind mount of a directory that has been deleted since. */
export async function isSourceDeleted(path: string): Promise<boolean> {
  return (await mountAt(path))?.isSourceDeleted === true;
}

/** The upper directory of the overlay mount whose path ends like that. */
export const upperDirectoryOf = async (suffix: string): Promise<string | undefined> =>
  (await mountPoints()).find(({ path }) => path.endsWith(suffix))?.upperDirectory;

/** The mount points on and below a directory, outermost first. */
export async function mountsBelow(directory: string, files?: Resolver): Promise<string[]> {
  const real = await tablePath(directory, files);
  if (real === undefined) return [];
  const paths = (await mountPoints()).map(({ path }) => path).filter((path) => isBelow(path, real));
  return paths.sort((a, b) => a.length - b.length);
}

/** For each directory, the mount points on and below it, as suffixes of its path. Reads the table once. */
export async function mountSuffixes(directories: readonly string[], files?: Resolver): Promise<string[][]> {
  const points = (await mountPoints()).map(({ path }) => path);
  const reals = await Promise.all(directories.map((directory) => tablePath(directory, files).catch(() => directory)));
  return reals.map((real) =>
    real === undefined ? [] : points.filter((point) => isBelow(point, real)).map((point) => point.slice(real.length)),
  );
}

/** Throws when something is mounted in a directory that is about to be removed: what is there is not ours to delete. */
export async function refuseMountsBelow(directory: string, files?: Resolver): Promise<void> {
  const [mounted] = await mountsBelow(directory, files);
  if (mounted !== undefined) throw new Error(`not removing ${directory}: ${mounted} is still mounted`);
}

const detachTimeoutMs = 30_000;

/** Takes a mount out of the table, busy or not. With `force`, all requests that wait for its server fail. */
export async function detach(point: string, { force = false } = {}): Promise<void> {
  // A helper such as umount.nfs would ask the server.
  const flags = argv`--no-canonicalize --internal-only --lazy ${force ? argv`--force` : []}`;
  try {
    await runProgram('umount', argv`${flags} ${point}`, { timeoutMs: detachTimeoutMs });
  } catch (error) {
    // The last mount of an NFS share is detached at once, but umount then waits in the kernel for the server.
    const isDetached = !(await mountPoints()).some(({ path }) => path === point);
    if ((error as ProgramError).code !== 'ETIMEDOUT' || !isDetached) throw error;
  }
}

/** Detaches all that is mounted on and below a directory, busy or not, except the mount points that `stays` accepts. */
export async function unmountBelow(directory: string, stays: (point: string) => boolean = () => false): Promise<void> {
  for (;;) {
    const [point, ...others] = (await mountsBelow(directory)).filter((one) => !stays(one));
    if (point === undefined) return;
    // The mounts inside a bind mount are peers of those in its source, which would be unmounted with them.
    if (others.some((other) => other !== point && isBelow(other, point)))
      await runProgram('mount', argv`--no-canonicalize --make-rprivate ${point}`);
    await detach(point);
  }
}

/**
 * Makes sure that what pods mount below a directory, with mount propagation `Bidirectional`, appears on the host. Hosts that
 * systemd booted share all of their mounts; others need a mount of the directory itself. `inUse` is where running pods have mounts in it.
 */
export async function shareMounts(directory: string, inUse = 'pods'): Promise<void> {
  const path = await realpath(directory);
  const all = await mountPoints();
  const around = all.filter((mount) => isBelow(path, mount.path));
  const depth = Math.max(...around.map((mount) => mount.path.length));
  if (around.findLast((mount) => mount.path.length === depth)?.shared === true) return;
  // A new mount here would hide the mounts of pods that an earlier kubelet left running: the first start after a reboot will do.
  if (all.some((mount) => isBelow(mount.path, join(path, inUse)))) return;
  await runProgram('mount', argv`--bind ${path} ${path}`);
  await runProgram('mount', argv`--make-shared ${path}`);
}

/** Undoes `shareMounts`, unless something is mounted below the directory. A disk that is mounted on it stays. */
export async function unshareMounts(directory: string): Promise<void> {
  const path = await realpath(directory).catch(() => directory);
  const all = await mountPoints();
  const top = all.findLast((mount) => mount.path === path);
  const parent = all.find(({ id }) => id === top?.parentId);
  if (top === undefined || parent === undefined || all.some(({ parentId }) => parentId === top.id)) return;
  const isBoundOnItself = top.device === parent.device && top.root === join(parent.root, relative(parent.path, path));
  // An administrator may bind a directory on itself to give it other options, such as exec.
  if (isBoundOnItself && top.options === parent.options && !parent.shared) await detach(path);
}
