import { lstat, mkdir, readlink, statfs, symlink } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { removeTree } from '../../host/files.ts';
import { isMountPoint } from '../../host/mount-table.ts';
import { argv } from '../../lib/argv.ts';
import { runProgram } from '../../lib/run-program.ts';
import { uidOf } from '../container/labels.ts';
import type { KubeletPaths } from '../paths.ts';
import type { Payload } from './atomic-writer.ts';
import { type PayloadFiles, pooledFiles, synchronousFiles } from './payload-files.ts';
import type { VolumeRequest } from './plugin.ts';

/** Beside the kubelet's directory: what storage drivers have done to that one must not hide it. */
const memoryDirectory = ({ root }: KubeletPaths): string => `${root}-memory`;

const tmpfsMagic = 0x01021994;
/** The memory directories that are known to be a tmpfs. Where the mount has failed, one is on a disk. */
const tmpfsDirectories = new Set<string>();
/** A payload within these limits takes about a millisecond to write. */
const smallPayload = { files: 16, fileBytes: 64 << 10, pathLength: 64 };

/** Chooses the calls for writing a volume's directory. */
export function filesFor(directory: string, payload: Payload = new Map()): PayloadFiles {
  const { files, fileBytes, pathLength } = smallPayload;
  const isSmall =
    payload.size <= files &&
    [...payload].every(([path, { data }]) => path.length <= pathLength && data.length <= fileBytes);
  return isSmall && tmpfsDirectories.has(dirname(directory)) ? synchronousFiles : pooledFiles;
}

/** Mounts the file system in memory that holds what must not reach a disk: secrets and tokens of pods. */
export async function mountMemory(paths: KubeletPaths): Promise<void> {
  const directory = memoryDirectory(paths);
  tmpfsDirectories.delete(directory);
  if (!(await isMountPoint(directory))) await mountTmpfs(directory);
  if ((await statfs(directory)).type === tmpfsMagic) tmpfsDirectories.add(directory);
}

async function mountTmpfs(directory: string): Promise<void> {
  await mkdir(directory, { recursive: true });
  const mount = (options: string) => runProgram('mount', argv`-t tmpfs -o ${options} tmpfs ${directory}`);
  // Kernels before 6.4 do not know how to keep it out of swap.
  await mount('mode=0700,noswap').catch(() => mount('mode=0700'));
}

/** Makes a volume's directory in memory, with a link to it where volumes are looked for. Resolves to where it is. */
export async function makeInMemory({ pod, paths, directory }: VolumeRequest): Promise<string> {
  const target = join(memoryDirectory(paths), `${uidOf(pod)}.${basename(directory)}`);
  await mkdir(dirname(directory), { recursive: true });
  try {
    await symlink(target, directory);
  } catch (error) {
    // Also what an earlier kubelet has left of a pod that still runs.
    if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error;
    if (!(await lstat(directory)).isSymbolicLink()) return directory;
  }
  await filesFor(target).mkdir(target, { recursive: true });
  return target;
}

export async function removeFromMemory(directory: string): Promise<void> {
  const target = await readlink(directory).catch((error: NodeJS.ErrnoException) => {
    // A directory of an earlier kubelet, or nothing.
    if (error.code === 'EINVAL' || error.code === 'ENOENT') return undefined;
    throw error;
  });
  if (target !== undefined) await removeTree(target);
  await removeTree(directory);
}
