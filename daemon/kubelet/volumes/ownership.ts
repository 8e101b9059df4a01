import { chmod, chown, lchown, lstat, opendir, stat } from 'node:fs/promises';
import type { Pod } from '../../apimachinery/types/core-v1.ts';
import {
  type FileStatus,
  hasType,
  type IsolatedFiles,
  isolatedFiles,
  type OpenFile,
} from '../../lib/isolated-files/isolated-files.ts';
import { entryPath, type Located, openEntry, openRoot } from '../pod-files/beneath.ts';
import type { VolumeRequest } from './plugin.ts';

const masks = { readWrite: 0o660, readOnly: 0o440, directory: 0o2110 };
/** A share may be slow with a huge directory. */
const callTimeoutMs = 120_000;
/** Entries in flight at once. */
const batchSize = 32;
/** The depth is limited, because each directory level holds two file descriptors. */
const maxDepth = 256;
const maxShownLength = 200;

type WalkFiles = Pick<IsolatedFiles, 'open' | 'opendir' | 'stat' | 'lstat' | 'lchown' | 'chown' | 'chmod'>;

/** For a tree that only the kubelet has written. Nothing replaces its files, so a path serves as a descriptor, in this process. */
export const ownFiles: WalkFiles = {
  chmod,
  chown,
  lchown,
  lstat,
  opendir,
  stat,
  open: async (path) => ({ path: path.toString(), close: async () => {} }) as OpenFile,
};

interface OwnershipOptions extends Partial<Pick<VolumeRequest, 'signal' | 'warn'>> {
  /** Isolated by default. */
  readonly files?: WalkFiles;
}

interface Walk {
  readonly files: WalkFiles;
  readonly gid: number;
  readonly mask: number;
  /** The names from the root to the entry at hand. */
  readonly way: readonly string[];
  /** Passes over an entry that cannot be changed. */
  readonly skip: (error: NodeJS.ErrnoException, way: readonly string[]) => undefined;
}

const into = (walk: Walk, name: Buffer): Walk => ({ ...walk, way: [...walk.way, name.toString()] });

/**
 * Gives a tree to the pod's `fsGroup`: group-owned, group-writable (readable if `readOnly`), new files inherit the group. Each
 * directory changes after its content, so a root that matches means a finished walk. Entries that refuse are reported and left.
 * Another pod may be writing the tree, so each entry is changed through its descriptor.
 */
export async function applyFsGroup(
  pod: Pod,
  path: string,
  readOnly: boolean,
  options: OwnershipOptions = {},
): Promise<void> {
  const { fsGroup: gid, fsGroupChangePolicy } = pod.spec?.securityContext ?? {};
  if (gid === undefined) return;
  const { signal, warn } = options;
  const root = await (options.files ?? isolatedFiles(path, { signal })).stat(path);
  const refused = { count: 0, first: '' };
  const walk: Walk = {
    files: options.files ?? isolatedFiles(path, { signal, timeoutMs: callTimeoutMs }),
    gid,
    mask: readOnly ? masks.readOnly : masks.readWrite,
    way: [],
    skip(error, way) {
      if (typeof error.code !== 'string' || outageCodes.has(error.code)) throw error;
      // After its comma, a system error has only the descriptor's path.
      if (error.code !== 'ENOENT' && refused.count++ === 0)
        refused.first = `${error.message.split(',')[0]}: ${JSON.stringify(way.join('/').slice(-maxShownLength) || '.')}`;
    },
  };
  if (fsGroupChangePolicy === 'OnRootMismatch' && matches(walk, root)) return;
  await own(walk, await openRoot(walk.files, path));
  if (refused.count > 0)
    warn?.(
      'VolumePermissionChangeFailed',
      `Cannot apply fsGroup ${gid} to ${refused.count} of the files in ${path}: ${refused.first}`,
    );
}

/** The whole file system has failed, not one entry. */
const outageCodes = new Set(['ENOTCONN', 'ECONNABORTED', 'EHOSTDOWN', 'ETIMEDOUT']);

const wantedMode = ({ mask }: Walk, status: FileStatus): number =>
  status.mode | mask | (hasType(status, 'S_IFDIR') ? masks.directory : 0);

const matches = (walk: Walk, status: FileStatus): boolean =>
  status.gid === walk.gid && status.mode === wantedMode(walk, status);

async function ownFile(walk: Walk, { file, status }: Located): Promise<void> {
  if (matches(walk, status) || hasType(status, 'S_IFLNK')) return;
  // The mode is set even if the group is refused, and after it, because chown clears the set-ID bits.
  let failure: NodeJS.ErrnoException | undefined;
  const note = (error: NodeJS.ErrnoException): void => {
    if (failure === undefined || error.code === undefined) walk.skip(error, walk.way);
    failure = error;
  };
  if (status.gid !== walk.gid) await walk.files.chown(file.path, -1, walk.gid).catch(note);
  await walk.files.chmod(file.path, wantedMode(walk, status) & 0o7777).catch(note);
}

/** Changes an open file, or a directory with all in it, and closes it. */
async function own(walk: Walk, located: Located): Promise<void> {
  try {
    if (hasType(located.status, 'S_IFDIR'))
      await ownContent(walk, located.file).catch((error) => walk.skip(error, walk.way));
    await ownFile(walk, located);
  } finally {
    await located.file.close();
  }
}

async function ownContent(walk: Walk, directory: OpenFile): Promise<void> {
  if (walk.way.length >= maxDepth)
    throw Object.assign(new Error(`more than ${maxDepth} nested directories`), { code: 'ELOOP' });
  const batch: Buffer[] = [];
  for await (const { name } of await walk.files.opendir(directory.path, { encoding: 'latin1' }))
    if (batch.push(Buffer.from(name, 'latin1')) === batchSize) await ownEntries(walk, directory, batch.splice(0));
  await ownEntries(walk, directory, batch);
}

/** Files are changed together, and then directories one by one, which bounds the open descriptors. */
async function ownEntries(walk: Walk, directory: OpenFile, names: readonly Buffer[]): Promise<void> {
  const { files, gid } = walk;
  const skip = (name: Buffer) => (error: NodeJS.ErrnoException) => walk.skip(error, into(walk, name).way);
  const directories: Buffer[] = [];
  const visit = async (name: Buffer): Promise<void> => {
    const status = await files.lstat(entryPath(directory, name));
    if (hasType(status, 'S_IFDIR')) directories.push(name);
    else if (hasType(status, 'S_IFLNK')) {
      if (status.gid !== gid) await files.lchown(entryPath(directory, name), -1, gid);
    } else if (!matches(walk, status)) {
      const located = await openEntry(files, directory, name);
      await ownFile(into(walk, name), located).finally(() => located.file.close());
    }
  };
  // All must have ended before the directory is closed: its descriptor's number may then name another.
  for (const result of await Promise.allSettled(names.map((name) => visit(name).catch(skip(name)))))
    if (result.status === 'rejected') throw result.reason;
  for (const name of directories) {
    const located = await openEntry(files, directory, name).catch(skip(name));
    if (located !== undefined) await own(into(walk, name), located);
  }
}

/** The user that every container of the pod runs as, if the spec says so and they agree. */
export function commonUser(pod: Pod): number | undefined {
  const all = [...(pod.spec?.containers ?? []), ...(pod.spec?.initContainers ?? [])];
  const users = new Set(all.map((one) => one.securityContext?.runAsUser ?? pod.spec?.securityContext?.runAsUser));
  const [user] = users;
  return users.size === 1 ? user : undefined;
}
