// What the kernel says about the processes of the rig's own PID namespace.
import { existsSync, readFileSync } from 'node:fs';
import { allProcesses } from '../../harness/processes.ts';

/** Empty once the process has ended. */
function read(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return '';
  }
}

const readOf = (pid: number, file: string): string => read(`/proc/${pid}/${file}`);

const oldestFirst = (): number[] => allProcesses().sort((a, b) => a - b);

export const processesNamed = (...names: string[]): number[] =>
  oldestFirst().filter((pid) => names.includes(readOf(pid, 'comm').trim()) && readOf(pid, 'cmdline') !== '');

export const commandLineOf = (pid: number): string => readOf(pid, 'cmdline').replaceAll('\0', ' ');

export interface VolumeUser {
  readonly pid: number;
  readonly pod: string;
  /** Its mount table, which names the directories of its node. */
  readonly mounts: string;
}

export const hasVolume = (pid: number): boolean => existsSync(`/proc/${pid}/root/data/pgdata`);

/** Those of the last scan. A process keeps its pod and its node. */
let knownUsers = new Map<number, VolumeUser>();

/** The processes that have a database's volume mounted, oldest first. */
export function volumeUsers(): VolumeUser[] {
  const read = (pid: number) => ({
    pid,
    pod: readOf(pid, 'root/etc/hostname').trim(),
    mounts: readOf(pid, 'mountinfo'),
  });
  const users = oldestFirst()
    .filter(hasVolume)
    // While runc starts a container, its mount table still has the directories of all nodes.
    .filter((pid) => knownUsers.has(pid) || !readOf(pid, 'comm').startsWith('runc'))
    .map((pid) => knownUsers.get(pid) ?? read(pid));
  knownUsers = new Map(users.filter(({ pod, mounts }) => pod && mounts).map((user) => [user.pid, user]));
  return users;
}

export function isFrozen(pid: number): boolean {
  const cgroups = readOf(pid, 'cgroup');
  const [version1, version2] = [/:freezer:(.*)/, /^0::(.*)/m].map((pattern) => pattern.exec(cgroups)?.[1]);
  const file = version1 ? `freezer${version1}/freezer.state` : `${version2}/cgroup.events`;
  return /^(FROZEN|frozen 1)$/m.test(read(`/sys/fs/cgroup/${file}`));
}
