import type { Pod } from '../../apimachinery/types/core-v1.ts';
import { removeTree } from '../../host/files.ts';
import { podDirectory } from '../../host/pod-directory.ts';
import { uidOf } from '../container/labels.ts';
import type { KubeletContext } from '../context.ts';
import { keepFailedLogs } from '../logs/kept-logs.ts';
import { unlinkContainerLog } from '../logs/pod-logs.ts';
import { podLogDirectory } from '../paths.ts';
import type { PodRuntime, RuntimeContainer } from './pod-runtime.ts';
import type { PodState } from './pod-state.ts';

/** After a pod's last container: what only running containers need. Its logs and last states stay. */
export async function releasePod(context: KubeletContext, pod: Pod, signal: AbortSignal): Promise<void> {
  context.probes.forget(uidOf(pod));
  context.forgetTokens(uidOf(pod));
  context.forgetCertificates(uidOf(pod));
  await context.volumes.tearDown(uidOf(pod), pod, signal);
  await releaseClaims(context, pod);
}

/** Has the drivers unprepare the pod's ResourceClaims. */
export async function releaseClaims(context: KubeletContext, pod: Pod): Promise<void> {
  await context.claims.release(uidOf(pod)).catch((error: Error) => {
    context.events.pod(pod, 'Warning', 'FailedUnprepareDynamicResources', error.message);
    throw error;
  });
}

/** Removes one run of a container from the runtime, and the link to its log. */
export async function removeContainer(context: KubeletContext, pod: Pod, { name, status }: RuntimeContainer) {
  await unlinkContainerLog(context.paths, pod, name, status.id).catch((err: unknown) =>
    context.logger.warn({ err, uid: uidOf(pod), container: name }, 'cannot remove the link to a container log'),
  );
  await context.runtime.removeContainer(status.id);
}

/** A full disk must not keep a pod from being removed. */
async function keepLogs({ keptLogs, logger }: KubeletContext, pod: Pod, runtime: PodRuntime): Promise<void> {
  if (keptLogs === undefined || keptLogs.retentionMs === 0) return;
  await keepFailedLogs(keptLogs.directory, pod, runtime.containers).catch((err: unknown) =>
    logger.warn({ err, uid: uidOf(pod) }, "cannot keep the end of a failed container's log"),
  );
}

/** Removes a finished pod's containers, with their layers and logs. Its status keeps how they ended. */
export async function removeContainers(context: KubeletContext, state: PodState): Promise<void> {
  await keepLogs(context, state.pod, state.runtime);
  await removeTree(podLogDirectory(context.paths, state.pod));
  for (const container of state.runtime.containers) await removeContainer(context, state.pod, container);
  state.runtime = { ...state.runtime, containers: [] };
}

/** Takes away everything a pod has on this node. The pod's containers have ended. */
export async function removePod(
  context: KubeletContext,
  pod: Pod,
  runtime: PodRuntime,
  signal: AbortSignal,
): Promise<void> {
  const uid = uidOf(pod);
  await keepLogs(context, pod, runtime);
  await releasePod(context, pod, signal);
  for (const container of runtime.containers) await removeContainer(context, pod, container);
  for (const { id } of runtime.sandboxes) await context.runtime.removePodSandbox(id);
  await context.cgroups.removePod(uid);
  // The pod's directory goes last: it is what shows that the logs are this node's.
  await removeTree(podLogDirectory(context.paths, pod));
  await removeTree(podDirectory(context.paths, uid));
  context.crashes.forget(`${uid}/`);
}
