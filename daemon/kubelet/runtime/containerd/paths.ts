// Where add-ons find containerd's socket and pods' network namespaces.
import { link, lstat, mkdir, rm, rmdir } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { defaultDataDir, defaultRunDir } from '../../../config/default-directories.ts';
import { ifMissing } from '../../../lib/errors.ts';

export const hostNetnsDirectory = '/run/netns';

/** Either directory belongs to one node of a host. */
export const usesHostNetnsDirectory = (dataDir: string, runDir: string): boolean =>
  resolve(dataDir) === defaultDataDir || resolve(runDir) === defaultRunDir;

/**
 * Further names of containerd's socket. They are hard links, because pods mount the socket's directory, from which a symbolic link
 * would lead nowhere. /run/containerd/containerd.sock is not among them: dockerd would keep its containers in whichever containerd
 * it finds there.
 */
export interface SocketNames {
  /** The socket's name in our run directory. It outlasts a containerd that is killed, and so tells which socket was ours. */
  readonly own: string;
  /** Taken only while it is free. */
  readonly k3s: string;
}

export const socketNamesOf = (runDir: string): SocketNames | undefined =>
  resolve(runDir) === defaultRunDir
    ? { own: join(defaultRunDir, 'containerd/containerd.sock'), k3s: '/run/k3s/containerd/containerd.sock' }
    : undefined;

/** The documented name of a runtime's socket, if it has one. */
export const publicSocketName = (socket: string): string => socketNamesOf(dirname(dirname(socket)))?.own ?? socket;

const fileAt = (path: string) => lstat(path).catch(ifMissing(undefined));

/** Leaves the directories, which pods may have mounted. */
export async function unlinkSocket(names: SocketNames | undefined): Promise<void> {
  if (names === undefined) return;
  const [own, k3s] = await Promise.all([fileAt(names.own), fileAt(names.k3s)]);
  if (own !== undefined && own.dev === k3s?.dev && own.ino === k3s.ino) await rm(names.k3s);
  await rm(names.own, { force: true });
}

export async function linkSocket(socket: string, names: SocketNames | undefined): Promise<void> {
  if (names === undefined) return;
  await unlinkSocket(names);
  for (const path of [names.own, names.k3s]) {
    if ((await fileAt(path)) !== undefined) continue;
    await mkdir(dirname(path), { recursive: true, mode: 0o711 });
    await link(socket, path);
  }
}

/** Removes the socket's names on a node without pods. Removes the directories too, if they are empty. */
export async function removeSocketNames(names: SocketNames | undefined): Promise<void> {
  if (names === undefined) return;
  await unlinkSocket(names);
  for (const directory of [dirname(names.k3s), dirname(dirname(names.k3s))])
    await rmdir(directory).catch((error: NodeJS.ErrnoException) => {
      if (!['ENOENT', 'ENOTEMPTY', 'ENOTDIR', 'EBUSY'].includes(error.code ?? '')) throw error;
    });
}
