import type { Pod } from '../../apimachinery/types/core-v1.ts';
import { errorMessage } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import { eventsToLog } from '../components/offline.ts';
import { annotations } from '../container/labels.ts';
import { createKubeletEvents } from '../events.ts';
import type { ContainerRuntime } from '../runtime/runtime.ts';
import { GracePeriod } from './grace-period.ts';
import { killPod } from './kill.ts';
import { readPodRuntime } from './pod-runtime.ts';
import { retryStop } from './retry-stop.ts';

const maxGraceSeconds = 30;

/**
 * Stops every pod of a runtime, or those of `uids`, without the API, and returns what failed. The runtime keeps its records, as over a reboot: by them the
 * next kubelet knows which containers must not run twice.
 */
export async function stopAllPods(
  runtime: ContainerRuntime,
  nodeName: string,
  logger: Logger,
  uids?: readonly string[],
): Promise<string[]> {
  const context = { runtime, logger, events: createKubeletEvents(eventsToLog(logger), nodeName) };
  const sandboxes = (await runtime.listPodSandboxes())
    .flatMap(({ metadata }) => metadata ?? [])
    .filter(({ uid }) => uids?.includes(uid) ?? true);
  const failures: string[] = [];
  const stops = [...new Map(sandboxes.map((one) => [one.uid, one])).values()].map(async ({ name, namespace, uid }) => {
    const pod: Pod = { apiVersion: 'v1', kind: 'Pod', metadata: { name, namespace, uid }, spec: { containers: [] } };
    const stop = async (): Promise<void> => {
      const state = await readPodRuntime(runtime, uid);
      const wanted = Number(state.containers[0]?.status.annotations[annotations.podGracePeriod] ?? maxGraceSeconds);
      await killPod(context, pod, state, new GracePeriod(Math.min(wanted, maxGraceSeconds)));
    };
    try {
      await retryStop(stop);
    } catch (error) {
      failures.push(`pod ${namespace}/${name}: ${errorMessage(error)}`);
    }
  });
  await Promise.all(stops);
  return failures;
}
