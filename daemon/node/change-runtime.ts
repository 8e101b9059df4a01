import { existsSync, realpathSync } from 'node:fs';
import type { Config } from '../config/config.ts';
import { dockerSocketOf, type RuntimeOptions, socketOf, usesOwnContainerd } from '../config/runtime-options.ts';
import { stopAllPods } from '../kubelet/pods/stop-all-pods.ts';
import { stopVolumeUsers } from '../kubelet/pods/stop-volume-users.ts';
import { connectRuntime } from '../kubelet/runtime/cri.ts';
import type { ContainerRuntime } from '../kubelet/runtime/runtime.ts';
import { readRuntimeRecord, writeRuntimeRecord } from '../kubelet/runtime/runtime-record.ts';
import type { Logger } from '../lib/logger.ts';
import type { NodeContext } from './node-env.ts';
import { hasOwnContainerd, podUidsOf, withRuntime } from './resume-runtime.ts';

const ownContainerd: RuntimeOptions = { docker: false, containerRuntimeEndpoint: '' };

/** Equal for two spellings of one runtime. */
function identityOf(options: RuntimeOptions): string {
  const socket = options.docker ? dockerSocketOf(options) : socketOf(options.containerRuntimeEndpoint);
  return (existsSync(socket) ? realpathSync(socket) : socket).replace(/^\/var\/run\//, '/run/');
}

async function isDocker({ docker, containerRuntimeEndpoint }: RuntimeOptions): Promise<boolean> {
  if (docker || containerRuntimeEndpoint === '') return docker;
  using runtime = connectRuntime(containerRuntimeEndpoint);
  try {
    return (await runtime.version()).runtimeName === 'docker';
  } catch {
    return false; // The kubelet reports a runtime that is down.
  }
}

/** Removing them frees their addresses and host ports. Their volumes and directories stay. */
async function removePods(runtime: ContainerRuntime, config: Config, logger: Logger): Promise<void> {
  const uids = await podUidsOf(config);
  const failures = await stopAllPods(runtime, config.nodeName, logger, uids);
  if (failures.length > 0) throw new Error(`the node's previous runtime has not stopped: ${failures.join('; ')}`);
  for (const { id, metadata } of await runtime.listPodSandboxes())
    if (uids.includes(metadata?.uid ?? '')) await runtime.removePodSandbox(id);
}

/** Ends the node's pods in its previous runtime. The kubelet would not see them, and start each a second time on the same volumes. */
export async function changeRuntime(
  _: unknown,
  { config, logger }: Pick<NodeContext, 'config' | 'logger'>,
): Promise<void> {
  const previous = readRuntimeRecord(config.dataDir) ?? (hasOwnContainerd(config) ? ownContainerd : config);
  if (identityOf(previous) !== identityOf(config) && (await podUidsOf(config)).length > 0) {
    // Every cri-dockerd finds the pods that another has left in Docker.
    const keepsDocker = previous.docker !== config.docker && (await isDocker(previous)) && (await isDocker(config));
    if (!keepsDocker) {
      logger.warn('the container runtime has changed: the pods stop, and start again in the new one');
      await withRuntime({ ...config, ...previous }, logger, async (runtime, endpoint) => {
        await stopVolumeUsers(endpoint, config, logger);
        await removePods(runtime, config, logger);
      }).catch((err: unknown) => {
        // The same runtime may have got another socket.
        if (usesOwnContainerd(config) || usesOwnContainerd(previous)) throw err;
        logger.error({ err }, "cannot stop the pods in the node's previous runtime");
      });
    }
  }
  writeRuntimeRecord(config.dataDir, config);
}
