// Finds and kills the processes that have a volume. It asks only /proc, because the runtime may be waiting for the volume.
import { readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { type MountPoint, mountPoints } from '../../../host/mount-table.ts';
import { signalProcess } from '../../../lib/processes.ts';

/** For `catch`. A zombie has no mount table. */
function ifEnded(error: NodeJS.ErrnoException): undefined {
  if (!['ENOENT', 'ESRCH', 'EINVAL'].includes(error.code ?? '')) throw error;
}

/**
 * Whether a mount namespace was given a directory of the file system, as a container or a backup is. The host's mounts
 * also appear in the namespaces of system services, and of pods that mount `/`. Those do not count.
 */
export function hasOwnMount(mounts: readonly MountPoint[], hostMounts: readonly MountPoint[], device: string): boolean {
  const isInherited = ({ path }: MountPoint): boolean =>
    /\/volume(s|-subpaths)\/(kubernetes\.io~|pvc-)/.test(path) ||
    hostMounts.some((host) => host.device === device && path.endsWith(host.path));
  return mounts.some((mount) => mount.device === device && mount.root !== '/' && !isInherited(mount));
}

/** The processes that have a mount of `device` (`major:minor`), and all processes of the given pods. */
export async function processesUsing(device: string, podUids: readonly string[] = []): Promise<number[]> {
  const hostMounts = await mountPoints();
  // systemd's names of cgroups have underscores.
  const cgroupNames = podUids.flatMap((uid) => [`pod${uid}`, `pod${uid.replaceAll('-', '_')}`]);
  const namespaces = new Map([[readlinkSync('/proc/self/ns/mnt'), false]]);

  // These reads never wait. On a busy node, a turn of the event loop for each would add up to many seconds.
  async function isUser(pid: number): Promise<boolean> {
    const cgroups = cgroupNames.length === 0 ? '' : readFileSync(`/proc/${pid}/cgroup`, 'utf8');
    if (cgroupNames.some((name) => cgroups.includes(name))) return true;

    const namespace = readlinkSync(`/proc/${pid}/ns/mnt`);
    if (!namespaces.has(namespace)) namespaces.set(namespace, hasOwnMount(await mountPoints(pid), hostMounts, device));
    return namespaces.get(namespace) === true;
  }

  const users: number[] = [];
  for (const pid of readdirSync('/proc').map(Number).filter(Number.isInteger))
    if (await isUser(pid).catch(ifEnded)) users.push(pid);
  return users;
}

/** Resolves when each such process has SIGKILL pending. One that waits for a suspended write ends only after that write. */
export async function killProcessesUsing(device: string, podUids: readonly string[]): Promise<void> {
  const killed = new Set<number>();
  for (;;) {
    const found = (await processesUsing(device, podUids)).filter((pid) => !killed.has(pid));
    if (found.length === 0) return;

    // A process may have forked since the search began, but it cannot once it has the signal.
    for (const pid of found) {
      signalProcess(pid, 'SIGKILL');
      killed.add(pid);
    }
  }
}
