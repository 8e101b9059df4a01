// A volume and its pod for the view of a backup: real processes, cgroups and disks, without a container runtime.
import { spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { labels } from '../../../daemon/host/container-labels.ts';
import { createLogger } from '../../../daemon/lib/logger.ts';
import { runProgram } from '../../../daemon/lib/run-program.ts';
import { eventually } from '../../../daemon/lib/testing/eventually.ts';
import { temporaryDirectory } from '../../../daemon/lib/testing/temporary-directory.ts';
import { PodFreezes } from '../../../daemon/volumes/backups/node/reading/pod-freezes.ts';
import { type ReadOnlyMount, withReadOnlyMount } from '../../../daemon/volumes/backups/node/reading/read-volume.ts';

type Test = { teardown(handler: () => unknown): void };

export const cgroups = { systemd: false, cgroup2: existsSync('/sys/fs/cgroup/cgroup.controllers') };

export interface Rig {
  readonly dataDir: string;
  readonly path: string;
  readonly uid: string;
  readonly cgroup: string;
  annotations?: Record<string, string>;
  isPrivileged?: boolean;
  /** Of the operation. Only a backup or a clone copies the volume. */
  type?: string;
  isRunning: boolean;
}

/** Runs a command in a new cgroup until the test ends. */
export async function runInCgroup(t: Test, cgroup: string, command: string[], cwd?: string): Promise<void> {
  // Other tests' nodes remove the parent while it is empty.
  await eventually('the cgroup exists', () => mkdirSync(cgroup, { recursive: true }) ?? true);
  const child = spawn(command[0], command.slice(1), { cwd, stdio: 'ignore' });
  const exit = once(child, 'exit');
  t.teardown(async () => {
    child.kill('SIGKILL');
    if (existsSync(join(cgroup, 'freezer.state'))) writeFileSync(join(cgroup, 'freezer.state'), 'THAWED');
    await exit;
    await eventually('the cgroup has gone', () => rmdirSync(cgroup) ?? true);
  });
  writeFileSync(join(cgroup, 'cgroup.procs'), String(child.pid));
}

export const isFrozen = (cgroup: string): boolean =>
  ['freezer.self_freezing', 'cgroup.freeze'].some(
    (name) => existsSync(join(cgroup, name)) && readFileSync(join(cgroup, name), 'utf8') === '1\n',
  );

/** A volume on `disk`, whose pod is not running yet. */
export function createRig(t: Test, disk: string): Rig {
  const uid = randomUUID();
  const dataDir = temporaryDirectory(t);
  const path = join(disk, `pvc-${uid}_default_data`);
  for (const directory of [path, join(dataDir, 'kubelet/pods', uid)]) mkdirSync(directory, { recursive: true });
  const cgroup = join('/sys/fs/cgroup', cgroups.cgroup2 ? '' : 'freezer', `kubepods/pod${uid}`);
  return { dataDir, path, uid, cgroup, isRunning: false };
}

export async function startPod(t: Test, rig: Rig, command = ['sleep', '600']): Promise<void> {
  await runInCgroup(t, rig.cgroup, command, rig.path);
  rig.isRunning = true;
}

/** Hooks run on the host, in the data directory. */
export function contextOf(rig: Rig, signal = new AbortController().signal) {
  const { dataDir, path, uid } = rig;
  const container = { name: 'db', volumeMounts: [{ name: 'data' }], securityContext: { privileged: rig.isPrivileged } };
  const metadata = { name: 'db', namespace: 'default', uid, annotations: rig.annotations };
  const volumes = new Map([['data', { path }]]);
  const state = { pod: { metadata, spec: { containers: [container] } }, volumes, ending: new AbortController() };
  const running = { id: 'id', metadata: { name: 'db' }, labels: { [labels.podUid]: uid } };
  const events: string[] = [];
  const kubelet = {
    cgroups,
    freezes: new PodFreezes(),
    settings: { eviction: { thresholds: [] } },
    paths: { root: join(dataDir, 'kubelet') },
    logger: createLogger('test', 'error'),
    events: { pod: (_pod, _type, reason, message) => events.push(`${reason}: ${message}`) },
    runtime: {
      listContainers: async () => (rig.isRunning ? [running] : []),
      execSync: (_id, [program, ...args], _seconds, signal) =>
        runProgram(program, args, { cwd: dataDir, signal }).then(
          ({ stderr }) => ({ exitCode: 0, stderr }),
          (error) => (error.exitCode === undefined ? Promise.reject(error) : error),
        ),
    },
  };
  const source = { volume: `pvc-${uid}`, node: 'n', path };
  const workers = { get: () => ({ state }) };
  return {
    kubelet,
    workers,
    dataDir,
    signal,
    events,
    operation: { id: uid, type: rig.type, source, target: source },
    volume: { metadata: {}, spec: {} },
  };
}

/** Runs a script in the view's directory. */
export async function inView({ wrap, path }: ReadOnlyMount, script: string): Promise<string> {
  const [program, ...args] = wrap('sh', ['-ec', `cd "$1"; ${script}`, 'sh', path]);
  return (await runProgram(program, args)).stdout;
}

export const viewOf = <T>(rig: Rig, use: (view: ReadOnlyMount) => Promise<T>, context = contextOf(rig)) =>
  withReadOnlyMount(context, { steady: true }, use);

// As a program, for a test to kill.
if (process.argv[2] === 'view') await viewOf(JSON.parse(process.argv[3]), (view) => inView(view, 'true'));
