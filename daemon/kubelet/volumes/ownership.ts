import type { Pod } from '../../apimachinery/types/core-v1.ts';
import { type FileStatus, type Files, hasType, isolatedFiles } from '../../lib/isolated-files/isolated-files.ts';
import { entriesOf } from '../files.ts';
import type { VolumeRequest } from './plugin.ts';

const masks = { readWrite: 0o660, readOnly: 0o440, directory: 0o2110 };
/** Listing a huge directory on a share is one call. */
const callTimeoutMs = 120_000;
/** Entries in flight at once. */
const batchSize = 32;

interface OwnershipOptions extends Partial<Pick<VolumeRequest, 'signal' | 'warn'>> {
  /** Isolated by default. `node:fs/promises` will do for a directory that only the kubelet has written. */
  readonly files?: Files;
}

interface Walk {
  readonly files: Files;
  readonly gid: number;
  readonly mask: number;
  /** For `catch`: passes over an entry that cannot be changed. */
  readonly skip: (error: NodeJS.ErrnoException) => undefined;
}

/**
 * Gives a tree to the pod's `fsGroup`: group-owned, group-writable (readable if `readOnly`), new files inherit the group. Each
 * directory changes after its content, so a root that matches means a finished walk. Entries that refuse are reported and left.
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
    skip(error) {
      if (typeof error.code !== 'string' || outageCodes.has(error.code)) throw error;
      if (error.code !== 'ENOENT' && refused.count++ === 0) refused.first = error.message;
    },
  };
  if (fsGroupChangePolicy === 'OnRootMismatch' && matches(walk, root)) return;
  const real = Buffer.from(await walk.files.realpath(path));
  await (hasType(root, 'S_IFDIR') ? ownDirectory : ownEntry)(walk, real, root);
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

async function ownEntry(walk: Walk, path: Buffer, status: FileStatus): Promise<void> {
  if (matches(walk, status)) return;
  // The mode is set even if the group is refused, and after it, because chown clears the set-ID bits.
  let failure: NodeJS.ErrnoException | undefined;
  const note = (error: NodeJS.ErrnoException): void => {
    if (failure === undefined || error.code === undefined) walk.skip(error);
    failure = error;
  };
  if (status.gid !== walk.gid) await walk.files.lchown(path, -1, walk.gid).catch(note);
  if (!hasType(status, 'S_IFLNK')) await walk.files.chmod(path, wantedMode(walk, status) & 0o7777).catch(note);
}

async function ownDirectory(walk: Walk, directory: Buffer, own: FileStatus): Promise<void> {
  const entries = (await entriesOf(directory, walk.files).catch(walk.skip)) ?? [];
  const directories: [Buffer, FileStatus][] = [];
  const visit = async (path: Buffer): Promise<void> => {
    const status = await walk.files.lstat(path).catch(walk.skip);
    if (status === undefined) return;
    if (hasType(status, 'S_IFDIR')) directories.push([path, status]);
    else await ownEntry(walk, path, status);
  };
  while (entries.length > 0) await Promise.all(entries.splice(-batchSize).map(visit));
  for (const [path, status] of directories) await ownDirectory(walk, path, status);
  await ownEntry(walk, directory, own);
}

/** The user that every container of the pod runs as, if the spec says so and they agree. */
export function commonUser(pod: Pod): number | undefined {
  const all = [...(pod.spec?.containers ?? []), ...(pod.spec?.initContainers ?? [])];
  const users = new Set(all.map((one) => one.securityContext?.runAsUser ?? pod.spec?.securityContext?.runAsUser));
  const [user] = users;
  return users.size === 1 ? user : undefined;
}
