import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, rmSync, statfsSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { shareMounts } from '../../../host/mount-table.ts';
import { argv } from '../../../lib/argv.ts';
import { isInUserNamespace } from '../../../lib/id-maps.ts';
import type { Logger } from '../../../lib/logger.ts';
import { isDiskFull, replaceFile } from '../../../lib/replace-file.ts';
import { runProgram } from '../../../lib/run-program.ts';
import { recordedPid, type Service } from '../../../lib/supervisor/service.ts';
import { Supervisor } from '../../../lib/supervisor/supervisor.ts';
import { removePodCgroup, removeTiers } from '../../container/cgroups.ts';
import { retryStop } from '../../pods/retry-stop.ts';
import { type RegistrySettings, writeHostsFiles } from '../../registries/containerd-registries.ts';
import { usersHostsDirectories } from '../../registries/private-registry.ts';
import { loadProfileForStackedLabels } from '../../security-modules/apparmor-profile.ts';
import { labelShippedContainerd } from '../../security-modules/selinux-host.ts';
import { connectRuntime } from '../cri.ts';
import {
  cgroupHost,
  lacksCapSysResource,
  renderContainerdConfig,
  takesLogins,
  usesSystemdCgroups,
  withoutDeprecatedKeys,
} from './config.ts';
import { chooseRuntimes } from './default-runtime.ts';
import { type DropIns, mergeDropIns, startWithDropIns, unknownRuntime } from './drop-ins.ts';
import {
  hostNetnsDirectory,
  linkSocket,
  removeSocketNames,
  type SocketNames,
  socketNamesOf,
  unlinkSocket,
  usesHostNetnsDirectory,
} from './paths.ts';
import { pullEnvironment } from './pull-environment.ts';
import { endStuckShims, silentShims } from './shims/before-containerd-starts.ts';
import { exitCodesDirectory, savingExitCodes } from './shims/exit-codes.ts';
import { unpinSockets } from './shims/pin-socket.ts';
import { endShim, findShims, removeStrayShims } from './shims/stray-shims.ts';
import { leaveLauncher } from './shipped-crun.ts';
import { containerdStartError } from './start-error.ts';
import { hasStartedWith, startDigest, startRecord } from './start-record.ts';
import { reportUnknownKeys } from './unknown-keys.ts';

export interface ContainerdOptions {
  /** State of this node; containerd's is below `containerd/` in it. */
  readonly dataDir: string;
  /** For sockets and FIFOs (short: a socket's path holds 107 bytes). */
  readonly runDir: string;
  readonly pauseImage: string;
  readonly cniConfDir: string;
  readonly cniBinDir: string;
  readonly logger: Logger;
  readonly binary?: string;
  readonly snapshotter?: string;
  readonly defaultRuntime?: string;
  /** Whether pods get SELinux labels, if the host has SELinux. */
  readonly selinux?: boolean;
  /** From --private-registry. */
  readonly registrySettings?: RegistrySettings | undefined;
  /** Whether a kubelet follows, which ends stuck shims more gently than a start of containerd can. */
  readonly hasKubelet?: boolean;
  /** Runs before each start, restart or adoption, and prevents it by rejecting. */
  readonly beforeStart?: () => Promise<void>;
}

export interface Containerd {
  /** The CRI socket, as `unix://` URL. */
  readonly endpoint: string;
  /** Where it keeps pods' network namespaces, unless that is /run/netns. */
  readonly privateNetnsDir: string | undefined;
  readonly socket: string;
  /** Why the configuration, the drop-in files or some of their keys are not in effect. */
  readonly problem: string | undefined;
  /** Leaves containerd running while it has pods: it reads their output, and they would block without it. */
  stop(): Promise<void>;
  /** Ends containerd. Containers live on under their shims, unless `removePods` is set. */
  end(options?: { removePods: boolean }): Promise<void>;
}

const maxSocketPathBytes = 107;
/** Go lets a heap grow by GOGC percent before it collects. Its default of 100 makes containerd much larger. */
const ownEnvironment = (): Record<string, string> => ({
  ...pullEnvironment(process.env),
  GOGC: process.env['GOGC'] ?? '40',
});
/** The settings of Go, and of the shims, runtimes and CNI plug-ins that containerd runs. */
const variables =
  /^(HOME|TMPDIR|GO(DEBUG|GC|MAXPROCS|MEMLIMIT|TRACEBACK)|(CONTAINERD|OTEL|DBUS|XDG|XTABLES|RUNC|KATA|NVIDIA)_.*)$/;

/** The directory for sockets of the node whose data is in `dataDir`; differs per data directory, and is short. */
export function containerdStateDir(dataDir: string, runDir: string): string {
  const hash = createHash('sha256').update(dataDir).digest('hex').slice(0, 8);
  const directory = join(runDir, `containerd-${hash}`);
  // containerd appends `.ttrpc` to the socket's name.
  return join(directory, 'containerd.sock.ttrpc').length <= maxSocketPathBytes ? directory : `/run/balsa-${hash}`;
}

/** containerd rewrites each container's status file when it starts, and loses track of the containers for which it cannot. */
function isNearlyFull(directory: string): boolean {
  const { bavail, blocks, bsize, ffree, files } = statfsSync(directory);
  return (blocks > 0 && bavail * bsize < 1024 * 1024) || (files > 0 && ffree < 64);
}

/** Returns the configuration without the drop-ins. */
async function writeConfig(
  options: ContainerdOptions,
  configFile: string,
  socket: string,
  dropIns: DropIns,
): Promise<string> {
  const version = runProgram(options.binary ?? 'containerd', argv`--version`).then(
    ({ stdout }) => stdout,
    () => '', // Its start says why it does not run.
  );
  const directory = dirname(configFile);
  const state = dirname(socket);
  const registryConfigDir = join(directory, 'certs.d');
  for (const path of [directory, state, registryConfigDir, options.cniConfDir]) mkdirSync(path, { recursive: true });
  const { registrySettings } = options;
  const writtenHostsDir = join(state, 'registries');
  if (registrySettings !== undefined) writeHostsFiles(writtenHostsDir, registrySettings);
  const { runtimeHandlers, defaultRuntime } = await chooseRuntimes({
    wanted: options.defaultRuntime,
    dropIns,
    path: process.env['PATH'] ?? '',
    directory,
    stateDir: state,
    logger: options.logger,
  });
  const handlers = ['runc', ...runtimeHandlers.map(({ name }) => name)];
  const hasDropIns = Object.keys(dropIns).length > 0;
  if (!hasDropIns && !handlers.includes(defaultRuntime)) throw unknownRuntime(defaultRuntime, handlers);
  const base = renderContainerdConfig({
    root: join(directory, 'root'),
    state: join(state, 'state'),
    socket,
    sandboxImage: options.pauseImage,
    cniConfDir: options.cniConfDir,
    cniBinDir: options.cniBinDir,
    internalLoopback: true,
    hostNetnsDirectory: usesHostNetnsDirectory(options.dataDir, options.runDir),
    snapshotter: options.snapshotter ?? 'overlayfs',
    systemdCgroup: usesSystemdCgroups(),
    restrictOomScoreAdj: lacksCapSysResource(),
    disableAppArmor: isInUserNamespace(),
    enableSeLinux: options.selinux === true,
    registryConfigDirs: [...usersHostsDirectories(options.dataDir), ...(registrySettings ? [writtenHostsDir] : [])],
    registries: takesLogins(await version) ? registrySettings?.registries : undefined,
    runtimeHandlers,
    defaultRuntime,
  });
  const config = withoutDeprecatedKeys(hasDropIns ? await mergeDropIns(base, dropIns) : base, await version);
  try {
    // The file is private, because it may hold a registry's password.
    replaceFile(configFile, config, 0o600);
  } catch (error) {
    // Without containerd nobody could evict the pod that filled the disk.
    if (!isDiskFull(error) || !existsSync(configFile)) throw error;
    options.logger.warn(
      { err: error },
      'the disk is full: containerd keeps its previous configuration until balsad restarts',
    );
  }
  return base;
}

/** Returns why a containerd that has outdated settings, or hangs, cannot be restarted now. */
async function whyNoRestart({ dataDir, hasKubelet }: ContainerdOptions, socket: string): Promise<string | undefined> {
  if (isNearlyFull(join(dataDir, 'containerd'))) return 'its disk is full: make room, and restart balsad';
  // A restart would kill the containers of a shim that is only slow, and keep the node NotReady for one that is stuck.
  const shims = hasKubelet ? await silentShims(socket) : [];
  if (shims.length === 0) return undefined;
  return `a shim (process ${shims.join(', ')}) did not answer when balsad started: restart balsad again`;
}

async function answers(socket: string): Promise<boolean> {
  if (!existsSync(socket)) return false;
  const runtime = connectRuntime(`unix://${socket}`);
  try {
    await runtime.status();
    return true;
  } finally {
    runtime.close();
  }
}

/** People restart balsad because containerd hangs, so it gets only one chance to answer. */
const hangs = async (socket: string): Promise<boolean> => !(await answers(socket).catch(() => false));

async function linkIfReady(socket: string, names: SocketNames | undefined, logger: Logger): Promise<boolean> {
  if (!(await answers(socket))) return false;
  await linkSocket(socket, names).catch((err: unknown) =>
    logger.warn({ err }, "cannot link containerd's socket to where add-ons look for it"),
  );
  return true;
}

const serviceOf = (configFile: string, state: string): Service => ({
  name: 'containerd',
  matches: (words) => words.at(-2) === '--config' && words.at(-1) === configFile,
  pidFile: join(state, 'containerd.pid'),
  gracefulStop: { signal: 'SIGTERM', timeoutMs: 10_000 },
});

/** As `ip netns add` would later. Its mount over a directory that is not shared keeps the namespaces in it from being removed. */
async function shareNetnsDirectory({ dataDir, runDir, logger }: ContainerdOptions): Promise<void> {
  if (!usesHostNetnsDirectory(dataDir, runDir)) return;
  mkdirSync(hostNetnsDirectory, { recursive: true });
  await shareMounts(hostNetnsDirectory, '.').catch((err: unknown) =>
    logger.warn({ err }, `no mount propagation: pods that mount ${hostNetnsDirectory} will not see later pods there`),
  );
}

async function prepareSecurityModules({ selinux, logger }: ContainerdOptions): Promise<void> {
  if (selinux) await labelShippedContainerd();
  if (isInUserNamespace()) return;
  await loadProfileForStackedLabels().catch((err: unknown) =>
    logger.warn(
      { err },
      "cannot load the pods' AppArmor profile: commands that run in containers may be denied signals",
    ),
  );
}

/**
 * Runs a containerd of our own, beside any the host has: own root, state, socket and configuration. One that an earlier
 * `balsad` left behind is adopted unless it hangs, or its program, configuration, environment or CAs have changed.
 * Then it is replaced (containers live on under their shims either way). Rejects when it does not start.
 */
export async function startContainerd(options: ContainerdOptions): Promise<Containerd> {
  const { logger, binary: program = 'containerd' } = options;
  const directory = join(options.dataDir, 'containerd');
  const state = containerdStateDir(options.dataDir, options.runDir);
  const socket = join(state, 'containerd.sock');
  const configFile = join(directory, 'config.toml');
  const service = serviceOf(configFile, state);
  const socketNames = socketNamesOf(options.runDir);
  const isReady = (): Promise<boolean> => linkIfReady(socket, socketNames, logger);
  const command = { program, args: ['--config', configFile], variables, env: ownEnvironment() };
  const recordFile = join(state, 'started-with');
  const stopped = new AbortController();
  const start = async (): Promise<undefined> => {
    await endStuckShims(socket, logger);
    stopped.signal.throwIfAborted();
    rmSync(socket, { force: true });
    const digest = startDigest(command, configFile);
    await supervisor.start(command, isReady).catch((error: unknown) => {
      throw containerdStartError(error, join(directory, 'root'));
    });
    await writeFile(recordFile, startRecord(supervisor.pid, digest)).catch((err: unknown) =>
      logger.warn({ err }, 'the next start of balsad will restart containerd'),
    );
  };
  const supervisor = new Supervisor({
    ...service,
    logFile: join(directory, 'containerd.log'),
    maxLogBytes: 10 << 20,
    // A cold start on a machine that is short of everything takes half a minute and more.
    startTimeoutMs: 180_000,
    backoff: { initialMs: 500, maxMs: 30_000, stableMs: 10_000 },
    // Installers, such as NVIDIA's operator, write a drop-in and end containerd to have it read.
    restart: () => configure(start),
    logger,
  });

  const adoptOrStart = async (): Promise<string | undefined> => {
    const pid = recordedPid(service);
    if (pid !== undefined) {
      const isCurrent = hasStartedWith(recordFile, pid, startDigest(command, configFile)) && !(await hangs(socket));
      const obstacle = isCurrent ? undefined : await whyNoRestart(options, socket);
      if ((isCurrent || obstacle) && (await supervisor.adopt(pid, isReady)))
        return obstacle && `containerd keeps its previous settings, because ${obstacle}`;
    }
    await supervisor.stop();
    return start();
  };
  let problem: string | undefined;
  const configure = async (launch: () => Promise<string | undefined>): Promise<void> => {
    await options.beforeStart?.();
    let lesserProblem: string | undefined;
    const launchWith = async (dropIns: DropIns): Promise<void> => {
      stopped.signal.throwIfAborted();
      const base = await writeConfig(options, configFile, socket, dropIns);
      const outdated = await launch();
      lesserProblem = (await reportUnknownKeys({ program, configFile, base, dropIns, logger })) ?? outdated;
    };
    const exitCodes = { socket, directory: exitCodesDirectory(options.dataDir), logger };
    problem =
      (await savingExitCodes(exitCodes, () => startWithDropIns(directory, launchWith, logger))) ?? lesserProblem;
  };
  const unpinLeftovers = (): Promise<void> =>
    unpinSockets(socket).catch((err: unknown) => logger.warn({ err }, "cannot unmount a containerd shim's socket"));
  await Promise.all([shareNetnsDirectory(options), prepareSecurityModules(options), unpinLeftovers()]);
  await configure(adoptOrStart);
  logger.info({ pid: supervisor.pid, socket }, 'containerd is ready');
  const stopShimChecks = removeStrayShims(socket, logger);
  /** Returns whether containerd runs. */
  const release = (): boolean => {
    const { pid } = supervisor;
    stopShimChecks();
    stopped.abort();
    supervisor.release();
    leaveLauncher(join(directory, 'crun'), logger);
    return pid !== undefined;
  };
  const end = async ({ removePods = false } = {}): Promise<void> => {
    if (!release()) return;
    if (removePods) await removeAllPods(`unix://${socket}`);
    await supervisor.stop();
    await (removePods ? removeSocketNames : unlinkSocket)(socketNames);
    // With no containerd left, nobody else would ever end these.
    if (removePods) findShims(socket).forEach(endShim);
  };

  return {
    endpoint: `unix://${socket}`,
    privateNetnsDir: usesHostNetnsDirectory(options.dataDir, options.runDir)
      ? undefined
      : join(state, 'state/io.containerd.grpc.v1.cri/netns'),
    socket,
    get problem() {
      return problem;
    },
    async stop() {
      const isOnFullDisk = existsSync(directory) && isNearlyFull(directory);
      if (!isOnFullDisk && findShims(socket).length === 0) return end();
      if (!release()) return;
      // compat(0.6.0): After a rollback, that release replaces this release's containerd only if it finds this file.
      await writeFile(join(state, 'restart'), '').catch(() => {});
    },
    end,
  };
}

/** Stops and removes every pod of a runtime, whoever made it; or only those of `uids`. */
export async function removeAllPods(endpoint: string, uids?: readonly string[]): Promise<void> {
  const runtime = connectRuntime(endpoint);
  try {
    const cgroups = cgroupHost(await runtime.cgroupDriver());
    const all = await runtime.listPodSandboxes();
    // A sandbox that was removed from Docker has no uid, and still holds its address.
    const sandboxes = all.filter(({ metadata }) => !metadata?.uid || (uids?.includes(metadata.uid) ?? true));
    await Promise.all(
      sandboxes.map(async ({ id, metadata }) => {
        await retryStop(() => runtime.stopPodSandbox(id));
        await runtime.removePodSandbox(id);
        if (metadata?.uid) await removePodCgroup(metadata.uid, cgroups);
      }),
    );
    if (sandboxes.length === all.length) await removeTiers(cgroups);
  } finally {
    runtime.close();
  }
}
