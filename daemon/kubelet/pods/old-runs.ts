import { rm } from 'node:fs/promises';
import { basename, join } from 'node:path';
import type { Pod } from '../../apimachinery/types/core-v1.ts';
import { namesIn } from '../../host/files.ts';
import { uidOf } from '../container/labels.ts';
import type { KubeletContext } from '../context.ts';
import { runOfLog } from '../logs/pod-logs.ts';
import { containerDirectory, podLogDirectory } from '../paths.ts';
import { removeContainer } from './clean-up.ts';
import { isRunning, type PodRuntime, type RuntimeContainer, restartCountOf } from './pod-runtime.ts';
import type { PodState } from './pod-state.ts';

/** The current run of a container, and the previous one for `lastState` and `kubectl logs --previous`. */
const keptRuns = 2;

const runsOf = ({ containers }: PodRuntime, name: string): RuntimeContainer[] =>
  containers.filter((container) => container.name === name);

async function removeFiles(directory: string, isOld: (name: string) => boolean): Promise<void> {
  for (const name of (await namesIn(directory)).filter(isOld)) await rm(join(directory, name), { force: true });
}

/** Goes by what is on the disk, so it also finds the files of runs that were never created, or that something else has removed. */
async function removeOldFiles({ paths }: KubeletContext, pod: Pod, name: string, runs: readonly RuntimeContainer[]) {
  const mounted = runs.flatMap(({ status }) => status.mounts.map(({ hostPath }) => basename(hostPath)));
  await removeFiles(containerDirectory(paths, uidOf(pod), name), (file) => !mounted.includes(file));
  // Without a container, the logs are the only record of the restart count.
  if (runs[0] === undefined) return;
  const oldest = Math.min(restartCountOf(runs[0]) + 1 - keptRuns, ...runs.map(restartCountOf));
  if (oldest <= 0) return;
  await removeFiles(join(podLogDirectory(paths, pod), name), (file) => (runOfLog(file) ?? oldest) < oldest);
}

/** Removes all but the last two runs of each container with their logs and termination messages, and the sandboxes that this empties. */
export async function removeOldRuns(context: KubeletContext, state: PodState): Promise<void> {
  const { pod, runtime } = state;
  const containers = runtime.containers.filter(
    (one) => isRunning(one) || runsOf(runtime, one.name).indexOf(one) < keptRuns,
  );
  const sandboxes = runtime.sandboxes.filter(
    ({ id }, index) => index === 0 || containers.some(({ sandboxId }) => sandboxId === id),
  );
  for (const container of runtime.containers)
    if (!containers.includes(container)) await removeContainer(context, pod, container);
  for (const { id } of runtime.sandboxes.filter((sandbox) => !sandboxes.includes(sandbox))) {
    await context.runtime.stopPodSandbox(id);
    await context.runtime.removePodSandbox(id);
  }
  state.runtime = { sandboxes, containers };
  for (const name of new Set([...containers.map((one) => one.name), ...state.failures.keys()]))
    await removeOldFiles(context, pod, name, runsOf(state.runtime, name));
}
