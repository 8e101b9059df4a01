// Reaches the pods of a node whose kubelet does not run.
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { Config } from '../config/config.ts';
import { dockerSocketOf, usesOwnContainerd } from '../config/runtime-options.ts';
import { namesIn } from '../host/files.ts';
import { pauseImage } from '../kubelet/images/local-images.ts';
import { type Containerd, startContainerd } from '../kubelet/runtime/containerd/containerd.ts';
import { endStuckShims } from '../kubelet/runtime/containerd/shims/before-containerd-starts.ts';
import { stopOrphanedContainers } from '../kubelet/runtime/containerd/shims/container-processes.ts';
import { endShim, findShims } from '../kubelet/runtime/containerd/shims/stray-shims.ts';
import { connectRuntime } from '../kubelet/runtime/cri.ts';
import { startCriDockerd } from '../kubelet/runtime/docker/cri-dockerd.ts';
import { dockerProblem } from '../kubelet/runtime/docker/docker-api.ts';
import type { ContainerRuntime } from '../kubelet/runtime/runtime.ts';
import { checkRuntime } from '../kubelet/runtime/runtime-check.ts';
import { errorMessage } from '../lib/errors.ts';
import type { Logger } from '../lib/logger.ts';
import { cgroupsInUse } from '../lib/processes.ts';
import { ownCniConfigPath } from '../network/cni-config.ts';
import { cniDirectoriesOf } from './agent.ts';

/** The command need not repeat `--disable network`. */
const cniDirectoriesInUse = (config: Config): ReturnType<typeof cniDirectoriesOf> =>
  cniDirectoriesOf(config, !existsSync(ownCniConfigPath(config.dataDir)) && existsSync(config.externalCniConfDir));

export const hasOwnContainerd = ({ dataDir }: Config): boolean =>
  ['config.toml', 'root'].some((name) => existsSync(join(dataDir, 'containerd', name)));

/** Starts or adopts the node's containerd, and ends the containers that it cannot stop because their shim is stuck or dead. */
export async function resumeContainerd(config: Config, logger: Logger): Promise<Containerd> {
  const { dataDir, runDir } = config;
  const containerd = await startContainerd({
    dataDir,
    runDir,
    pauseImage,
    snapshotter: config.snapshotter,
    selinux: config.selinux,
    ...cniDirectoriesInUse(config),
    logger: logger.child({ component: 'containerd' }),
  });
  await endStuckShims(containerd.socket, logger);
  const runtime = connectRuntime(containerd.endpoint);
  if (!(await stopOrphanedContainers(runtime).finally(() => runtime.close())))
    logger.warn('a container has outlived its shim, and SIGKILL does not end it');
  return containerd;
}

interface Resumed {
  readonly endpoint: string;
  stop(): Promise<void>;
}

async function resume(config: Config, logger: Logger): Promise<Resumed> {
  if (usesOwnContainerd(config)) {
    const containerd = await resumeContainerd(config, logger);
    const stop = async (): Promise<void> => {
      await containerd.end();
      findShims(containerd.socket).forEach(endShim);
    };
    return { endpoint: containerd.endpoint, stop };
  }
  if (!config.docker) return { endpoint: config.containerRuntimeEndpoint, stop: async () => {} };
  const { dataDir, runDir } = config;
  const dockerSocket = dockerSocketOf(config);
  const criDockerd = await startCriDockerd({ dataDir, runDir, dockerSocket, ...cniDirectoriesInUse(config), logger });
  const problem = (await dockerProblem(dockerSocket))?.found ?? criDockerd.problem;
  if (problem === undefined) return criDockerd;
  await criDockerd.stop();
  throw new Error(problem);
}

/** The uids of the pods that have a directory on this node. */
export const podUidsOf = ({ dataDir }: Config): Promise<string[]> => namesIn(join(dataDir, 'kubelet/pods'));

async function hasRunningPods(config: Config): Promise<boolean> {
  // In the name of a systemd slice, a uid has underscores.
  const cgroups = cgroupsInUse().join().replaceAll('_', '-');
  return (await podUidsOf(config)).some((uid) => cgroups.includes(`pod${uid}`));
}

/**
 * Runs `work` with the runtime that `config` names. If another runtime than balsad's containerd cannot be reached, rejects while
 * a pod of the node has processes, and otherwise resolves to undefined.
 */
export async function withRuntime<Result>(
  config: Config,
  logger: Logger,
  work: (runtime: ContainerRuntime, endpoint: string) => Promise<Result>,
): Promise<Result | undefined> {
  let resumed: Resumed | undefined;
  let runtime: ContainerRuntime | undefined;
  try {
    try {
      resumed = await resume(config, logger);
      runtime = connectRuntime(resumed.endpoint);
      await checkRuntime(runtime);
    } catch (cause) {
      if (usesOwnContainerd(config)) throw cause;
      const problem = `${config.docker ? 'Docker' : config.containerRuntimeEndpoint} cannot be reached (${errorMessage(cause)})`;
      if (await hasRunningPods(config))
        throw new Error(`pods of this node still run, and ${problem}: start that runtime, and try again`, { cause });
      logger.warn(`${problem}. No pod of this node runs, but that runtime keeps their stopped containers`);
      return undefined;
    }
    return await work(runtime, resumed.endpoint);
  } finally {
    runtime?.close();
    await resumed?.stop();
  }
}
