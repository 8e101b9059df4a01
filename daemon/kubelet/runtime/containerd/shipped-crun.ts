// The archive's crun. It is not on the PATH, where it would hide a crun that the host has for its RuntimeClasses.
import {
  accessSync,
  constants,
  existsSync,
  mkdirSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { basename, join, resolve } from 'node:path';
import type { Logger } from '../../../lib/logger.ts';
import { programDirectories } from '../../../lib/program-path.ts';
import { isDiskFull, replaceFile } from '../../../lib/replace-file.ts';
import { runProgram } from '../../../lib/run-program.ts';
import { shellQuote } from '../../../lib/shell-quote.ts';

const timeoutMs = 20_000;
const scriptName = 'crun.sh';

/** Returns the crun that came with the containerd in use, if that is the archive's. */
export function findShippedCrun(path?: string): string | undefined {
  const bin = programDirectories(path).find((directory) => existsSync(join(directory, 'containerd')));
  return bin === undefined ? undefined : [join(bin, '../libexec/crun')].find(existsSync);
}

/** Includes the loader. */
async function librariesOf(program: string): Promise<string[]> {
  const { stdout } = await runProgram(program, [], { env: { LD_TRACE_LOADED_OBJECTS: '1' }, timeoutMs });
  return stdout.match(/\/\S+(?= \(0x)/g) ?? [];
}

/**
 * Returns a launcher of `crun` in `directory`. A pod calls its runtime by one path for life, also after an upgrade has
 * removed the archive that started it. While balsad runs, the launcher is a link: a shell would complain into the container's output when a shared shim
 * has lost its working directory. `leaveLauncher` makes it a script that can run a copy, with copies of its libraries.
 */
export async function installLauncher(crun: string, directory: string): Promise<string> {
  const copies = join(directory, 'copies');
  mkdirSync(copies, { recursive: true });
  for (const file of [...(await librariesOf(crun)), crun])
    replaceFile(join(copies, basename(file)), readFileSync(file), 0o755);
  const script = `#!/bin/sh
[ -x ${shellQuote(crun)} ] && exec ${shellQuote(crun)} "$@"
LD_LIBRARY_PATH=${shellQuote(copies)} exec ${shellQuote(join(copies, 'crun'))} "$@"
`;
  replaceFile(join(directory, scriptName), script, 0o755);
  // Fails on a file system that is mounted noexec.
  accessSync(join(directory, scriptName), constants.X_OK);
  return pointLauncher(directory, crun);
}

/** Prepares the launcher in `directory`, if there is one, for whichever release starts next. */
export function leaveLauncher(directory: string, logger: Logger): void {
  try {
    if (existsSync(join(directory, scriptName))) pointLauncher(directory, scriptName);
  } catch (err) {
    logger.warn({ err }, 'cannot prepare the launcher of crun for the next start');
  }
}

function pointLauncher(directory: string, target: string): string {
  const [launcher, draft] = [join(directory, 'crun'), join(directory, 'crun.link')];
  if (existsSync(launcher) && realpathSync(launcher) === realpathSync(resolve(directory, target))) return launcher;
  try {
    rmSync(draft, { force: true });
    symlinkSync(target, draft);
    renameSync(draft, launcher);
  } catch (error) {
    // Either target runs crun in this release.
    if (!isDiskFull(error) || !existsSync(launcher)) throw error;
  }
  return launcher;
}

/** A container with the namespaces, mounts, limits and filters of an ordinary pod. The loader needs no other file to run. */
const probeSpec = (loader: string, cgroupsPath: string): object => ({
  ociVersion: '1.2.0',
  root: { path: 'rootfs', readonly: true },
  process: { args: ['/ld.so', '--version'], cwd: '/', user: { uid: 0, gid: 0 }, noNewPrivileges: true },
  mounts: [
    { destination: '/ld.so', type: 'bind', source: loader, options: ['bind', 'ro'] },
    { destination: '/proc', type: 'proc', source: 'proc' },
    { destination: '/dev', type: 'tmpfs', source: 'tmpfs' },
    { destination: '/sys', type: 'sysfs', source: 'sysfs', options: ['ro'] },
    { destination: '/sys/fs/cgroup', type: 'cgroup', source: 'cgroup', options: ['ro'] },
  ],
  linux: {
    cgroupsPath,
    namespaces: ['pid', 'ipc', 'uts', 'mount', 'network'].map((type) => ({ type })),
    resources: {
      devices: [{ allow: false, access: 'rwm' }],
      memory: { limit: 64 << 20 },
      cpu: { shares: 1024, quota: 100_000, period: 100_000 },
    },
    seccomp: { defaultAction: 'SCMP_ACT_ALLOW', syscalls: [{ names: ['reboot'], action: 'SCMP_ACT_ERRNO' }] },
    maskedPaths: ['/proc/kcore'],
    readonlyPaths: ['/proc/sys'],
  },
});

/** Runs one container, with its state below `stateDir`. Rejects with crun's reason, such as cgroups in hybrid mode. */
export async function probeCrun(crun: string, stateDir: string, systemdCgroup: boolean): Promise<void> {
  const bundle = join(stateDir, 'crun-probe');
  const id = basename(stateDir);
  const cgroupsPath = systemdCgroup ? `system.slice:balsa-probe:${id}` : `/balsa-probe-${id}`;
  const loader = (await librariesOf(crun)).find((file) => basename(file).startsWith('ld-'));
  if (loader === undefined) throw new Error(`${crun} names no loader`);
  mkdirSync(join(bundle, 'rootfs'), { recursive: true });
  writeFileSync(join(bundle, 'config.json'), JSON.stringify(probeSpec(loader, cgroupsPath)));
  const flags = ['--root', bundle, ...(systemdCgroup ? ['--systemd-cgroup'] : [])];
  // Left by a probe that was killed.
  if (existsSync(join(bundle, id))) await runProgram(crun, [...flags, 'delete', '--force', id], { timeoutMs });
  await runProgram(crun, [...flags, 'run', '--bundle', bundle, id], { timeoutMs });
}
