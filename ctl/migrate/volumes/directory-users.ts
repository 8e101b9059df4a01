// Finds what may still write to an old volume, from the mounts and open files of this machine's processes.
import { readdir, readFile, readlink } from 'node:fs/promises';
import { join, relative } from 'node:path';
import { isBelow, type MountPoint, mountOf, mountPoints } from '../../../daemon/host/mount-table.ts';

/** A pod that is between two containers has neither a mount nor an open file. */
const oldDaemons = ['k3s-server', 'k3s-agent', 'kubelite'];
const podVolume = /\/pods\/[0-9a-f-]+\/(volumes|volume-subpaths)\//;

/** A process may end while it is looked at. */
const orNothing = (text: Promise<string>): Promise<string> => text.catch(() => '');

/** Whether a mount shows the directory, or a part of it, to a pod. A disk that the host has there too is no such mount. */
async function matcherFor(directory: string): Promise<(mount: MountPoint) => boolean> {
  const [holder, own] = [await mountOf(directory), await mountPoints()];
  const root = join(holder?.root ?? '/', relative(holder?.path ?? '/', directory));
  const isHosts = (mount: MountPoint): boolean =>
    own.some(({ device, root, path }) => device === mount.device && root === mount.root && mount.path.endsWith(path));
  return (mount) =>
    mount.device === holder?.device &&
    isBelow(mount.root, root) &&
    mount.options.startsWith('rw') &&
    (podVolume.test(mount.path) || !isHosts(mount));
}

async function openFilesOf(pid: string): Promise<string[]> {
  const descriptors = await readdir(`/proc/${pid}/fd`).catch(() => []);
  return Promise.all(descriptors.map((name) => orNothing(readlink(`/proc/${pid}/fd/${name}`))));
}

/** For each real path that is in use, a clause that says by what. */
export async function usersOf(directories: readonly string[]): Promise<Map<string, string>> {
  const matchers = await Promise.all(directories.map(matcherFor));
  const users = new Map<string, string>();
  const namespaces = new Set<string>();
  for (const pid of (await readdir('/proc')).filter((name) => /^\d+$/.test(name))) {
    const name = (await orNothing(readFile(`/proc/${pid}/comm`, 'utf8'))).trim();
    const namespace = await orNothing(readlink(`/proc/${pid}/ns/mnt`));
    const mounts = namespaces.has(namespace) ? [] : await mountPoints(Number(pid)).catch(() => []);
    if (mounts.length > 0) namespaces.add(namespace);
    const files = await openFilesOf(pid);
    const subject = `the process ${pid} (${name})`;
    for (const [index, directory] of directories.entries()) {
      const mount = mounts.find(matchers[index]!);
      if (oldDaemons.includes(name)) users.set(directory, `${subject} runs`);
      else if (users.has(directory)) continue;
      else if (mount !== undefined) users.set(directory, `${subject} has ${directory} mounted on ${mount.path}`);
      else if (files.some((file) => isBelow(file, directory)))
        users.set(directory, `${subject} has a file in ${directory} open`);
    }
  }
  return users;
}

export const inUseMessage = (user: string): string =>
  `the old cluster's pods may still write: ${user}. Stop them all, on k3s with k3s-killall.sh; "systemctl stop" leaves them running`;
