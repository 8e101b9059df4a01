// Finds the runs of a workload that a person who asks for its log is most likely looking for.
import { statusesOf } from '../../daemon/apimachinery/pod-containers.ts';
import type { KubernetesObject } from '../../daemon/apimachinery/resource.ts';
import type { ContainerStateTerminated, ContainerStatus, Pod } from '../../daemon/apimachinery/types/core-v1.ts';

/** After so long without a crash, the kubelet forgets a container's back-off. */
const recentCrashMs = 10 * 60_000;

/** One run of a container. */
export interface Run {
  readonly pod: Pod;
  readonly status: ContainerStatus;
  /** The run before the container's last restart. */
  readonly isPrevious: boolean;
}

export const oldestFirst = <T extends KubernetesObject>(objects: readonly T[]): T[] =>
  objects.toSorted((a, b) => (a.metadata?.creationTimestamp ?? '').localeCompare(b.metadata?.creationTimestamp ?? ''));

/** Returns the containers that have a log. One that waits for its restart has that of its last run. */
export function startedContainers(pod: Pod, wanted: string): readonly ContainerStatus[] {
  return statusesOf(pod)
    .filter(({ name }) => wanted === '' || name === wanted)
    .filter(({ state, lastState }) => state?.running ?? state?.terminated ?? lastState?.terminated);
}

function endOf({ status: { state, lastState }, isPrevious }: Run): ContainerStateTerminated | undefined {
  return isPrevious || state?.waiting !== undefined ? lastState?.terminated : state?.terminated;
}

/** A reboot ends every container for the reason Unknown, and the end of a pod kills its sidecars. */
function hasFailed(run: Run): boolean {
  const end = endOf(run);
  const isSidecar = run.pod.spec?.initContainers?.some(
    ({ name, restartPolicy }) => name === run.status.name && restartPolicy === 'Always',
  );
  const isStopped = run.pod.metadata.deletionTimestamp !== undefined || (isSidecar && run.status.state?.terminated);
  return end !== undefined && end.exitCode !== 0 && end.reason !== 'Unknown' && !isStopped;
}

/** The run that has just crashed, if the container runs again. The new run's log does not show the crash yet. */
function recentCrashOf(pod: Pod, status: ContainerStatus, now: number): Run | undefined {
  const run = { pod, status, isPrevious: true };
  const isRecent = now - Date.parse(endOf(run)?.finishedAt ?? '') < recentCrashMs;
  return status.state?.running !== undefined && isRecent && hasFailed(run) ? run : undefined;
}

/** The run that shows what is wrong with a pod, if one has failed. */
export const failureOf = (pod: Pod, now: number): Run | undefined =>
  startedContainers(pod, '')
    .flatMap((status) => [{ pod, status, isPrevious: false }, recentCrashOf(pod, status, now) ?? []].flat())
    .find(hasFailed);

export function describeRun(run: Run): string {
  const { pod, status, isPrevious } = run;
  const end = endOf(run);
  const kind = pod.status?.initContainerStatuses?.includes(status) ? 'init container' : 'container';
  const name = `${isPrevious ? 'the previous run of ' : ''}${kind} ${status.name} of pod ${pod.metadata.name}`;
  if (end === undefined) return `${name}, which is running${status.ready ? '' : ' but not ready'}`;
  const reason = ['Error', 'Completed', undefined].includes(end.reason) ? '' : ` (${end.reason})`;
  return `${name}, which ended with exit code ${end.exitCode}${reason}${end.finishedAt ? ` at ${end.finishedAt}` : ''}`;
}

export interface LogChoice {
  /** In no order. */
  readonly others: readonly Run[];
  /** These follow the others, one after the other, so that the last of them stays on the screen. */
  readonly last: readonly Run[];
  /** Why they come last, for stderr. */
  readonly reason: string | undefined;
}

export interface ChoiceOptions {
  /** Empty: all. */
  readonly container: string;
  readonly previous: boolean;
  /** Set for the pods of a Job. */
  readonly job?: { readonly hasFailed: boolean } | undefined;
  /** Whether to add the previous run of a container that has just crashed. */
  readonly addsCrashes: boolean;
  readonly now: number;
}

/** A Job's attempts are shown in their order. Of a Job that has failed, the last failure comes last. */
function attemptsOf(runs: readonly Run[], failed: readonly Run[], hasJobFailed: boolean): Run[] {
  if (hasJobFailed || failed.length === 0) return [...failed];
  const newest = runs.at(-1)?.pod;
  return [...failed, ...(failed.at(-1)?.pod === newest ? [] : runs.filter(({ pod }) => pod === newest))];
}

/** Without a failure, a container that is not ready beside ready ones is the suspect, as in a rollout that is stuck. */
function suspectsOf(runs: readonly Run[], failed: readonly Run[]): Run[] {
  const isActive = ({ pod }: Run): boolean => pod.status?.phase !== 'Failed' && !pod.metadata.deletionTimestamp;
  if (failed.some(isActive)) return failed.filter(isActive);
  const running = runs.filter((run) => isActive(run) && run.status.state?.running !== undefined);
  return running.some(({ status }) => status.ready) ? running.filter(({ status }) => !status.ready) : [];
}

/** Leaves out no container's log, because scripts read them all. It only decides the order, and adds recent crashes. */
export function chooseRuns(pods: readonly Pod[], options: ChoiceOptions): LogChoice {
  const { container, previous, job, addsCrashes, now } = options;
  const current = oldestFirst(pods).flatMap((pod) =>
    startedContainers(pod, container).map((status) => ({ pod, status, isPrevious: previous })),
  );
  const restarted = current.filter(({ status }) => status.lastState?.terminated !== undefined);
  const runs = previous && restarted.length > 0 ? restarted : current;
  const crashes = new Map(
    runs.map((run) => [run, addsCrashes && !previous ? recentCrashOf(run.pod, run.status, now) : undefined]),
  );

  const failed = runs.filter((run) => hasFailed(run) || crashes.get(run) !== undefined);
  const chosen = job === undefined ? suspectsOf(runs, failed) : attemptsOf(runs, failed, job.hasFailed);
  const final = chosen.at(-1);
  const crash = final && crashes.get(final);
  return {
    others: runs.filter((run) => !chosen.includes(run)),
    last: chosen.flatMap((run) => [crashes.get(run) ?? [], run].flat()),
    reason: final && (crash ? `${describeRun(crash)}, and then its current run` : describeRun(final)),
  };
}
