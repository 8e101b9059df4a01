// Asks the kernel and systemd for what pods need. The node and `balsactl doctor` both judge the answers.
import { accessSync, constants, existsSync, readFileSync, watch } from 'node:fs';
import { dirname, join } from 'node:path';
import { programDirectories } from '../../lib/program-path.ts';
import { runProgram } from '../../lib/run-program.ts';

/** Undefined when a probe worked, else what the kernel or the tool said. */
export type ProbeResult = string | undefined;

export interface CgroupFacts {
  readonly version: 1 | 2 | undefined;
  readonly controllers: ReadonlySet<string>;
}

/** Runtimes and many pods watch files, and all that run as root share one user's limits. */
export const inotifyRemedy =
  "raise inotify's limits, now and in /etc/sysctl.d: sysctl fs.inotify.max_user_instances=8192 fs.inotify.max_user_watches=524288";

/** Only for a process that watches nothing yet: Node keeps its first inotify instance. */
export function inotifyProblem(): ProbeResult {
  try {
    watch('/').close();
    return undefined;
  } catch (error) {
    return `no file can be watched (${(error as NodeJS.ErrnoException).code})`;
  }
}

/** The controllers that pods need. */
export const podControllers: readonly string[] = ['cpu', 'memory', 'pids'];

export function cgroupFacts(): CgroupFacts {
  const unified = '/sys/fs/cgroup/cgroup.controllers';
  if (existsSync(unified)) return { version: 2, controllers: new Set(readFileSync(unified, 'utf8').trim().split(' ')) };
  const mounts = readFileSync('/proc/self/mountinfo', 'utf8')
    .split('\n')
    .filter((line) => line.includes(' - cgroup '));
  const controllers = new Set(mounts.flatMap((line) => (line.split(' ').at(-1) ?? '').split(',')));
  return { version: mounts.length > 0 ? 1 : undefined, controllers };
}

export const existingDirectory = (path: string): string => (existsSync(path) ? path : existingDirectory(dirname(path)));

async function problemOf(program: string, args: readonly string[]): Promise<ProbeResult> {
  const env = { ...process.env, PATH: programDirectories().join(':'), LC_ALL: 'C' };
  try {
    await runProgram(program, args, { env, timeoutMs: 10_000 });
    return undefined;
  } catch (error) {
    const { stderr, message } = error as { stderr?: string; message: string };
    return (stderr?.trim() || message).split('\n')[0] ?? 'failed';
  }
}

/** Runs a command in a network namespace that ends with it. */
export const probeNetwork = (command: readonly string[]): Promise<ProbeResult> =>
  problemOf('unshare', ['--net', ...command]);

export const vethProblem = (): Promise<ProbeResult> =>
  probeNetwork(['ip', 'link', 'add', 'doctor0', 'type', 'veth', 'peer', 'name', 'doctor1']);

/** Mounts an overlay on the file system that containers will be on: not every one can be its upper layer. */
export async function overlayProblem(dataDir: string): Promise<ProbeResult> {
  const script =
    'd=$(mktemp -d "$1/.balsa-doctor-XXXXXX") && cd "$d" && mkdir lower upper work merged' +
    ' && mount -t overlay overlay -o lowerdir=lower,upperdir=upper,workdir=work merged' +
    '; code=$?; umount merged 2>/dev/null; cd / && rm -rf "$d"; exit $code';
  const directory = existingDirectory(join(dataDir, 'containerd/root'));
  const problem = await problemOf('unshare', ['--mount', 'sh', '-c', script, 'sh', directory]);
  // The random name would change the Node's condition at every probe.
  return problem?.replace(/\/\.balsa-doctor-\w+\/merged/, '');
}

/** Mounts /proc and /sys as each container does. A user namespace may do so only where no part of them is covered. */
export const nestingProblem = (): Promise<ProbeResult> =>
  problemOf('unshare', [
    '--net',
    '--pid',
    '--fork',
    '--mount-proc',
    'mount',
    '-t',
    'sysfs',
    '-o',
    'ro',
    'sysfs',
    '/sys/kernel',
  ]);

/** The cgroup hierarchies that pods need and that this process cannot write to. */
export function undelegatedCgroups(): string[] {
  const names = cgroupFacts().version === 2 ? [''] : podControllers;
  return names.map((name) => join('/sys/fs/cgroup', name)).filter((path) => existsSync(path) && !isWritable(path));
}

function isWritable(path: string): boolean {
  try {
    accessSync(path, constants.W_OK);
    return true;
  } catch {
    return false;
  }
}

/** Reaches systemd as the kubelet does for the slices of pods: with busctl, over the system bus. */
export const systemdBusProblem = (): Promise<ProbeResult> =>
  problemOf('busctl', [
    'call',
    'org.freedesktop.systemd1',
    '/org/freedesktop/systemd1',
    'org.freedesktop.DBus.Peer',
    'Ping',
  ]);
