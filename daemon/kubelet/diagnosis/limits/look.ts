// One look at the limits of a container's run. It names the first limit that the run has hit.
import type { Diagnosis } from '../../../apimachinery/balsa/pod-diagnosis.ts';
import type { Container } from '../../../apimachinery/types/core-v1.ts';
import { type Cgroup, readMemory, readProcessIds, readTasks } from './cgroup-readings.ts';
import { diagnoseNoRoom, diagnoseOomKill } from './memory.ts';
import { diagnoseOpenFiles } from './open-files.ts';
import { diagnoseTasks, isAtTaskLimit, taskLimitReached } from './processes.ts';
import { diagnoseSpace, type MeasuredPlace } from './space.ts';

/** Only the rise of these since the look before tells of this run. `own` is the container's cgroup, which ends with its run. */
export interface Counters {
  readonly podFiles: number;
  readonly ownFiles: number;
  readonly podRefusals: number;
  readonly ownRefusals: number;
  readonly peakTasks: number;
}

export const newPodCounters: Counters = { podFiles: 0, ownFiles: 0, podRefusals: 0, ownRefusals: 0, peakTasks: 0 };

export interface Run {
  readonly container: Container;
  readonly podCgroup: Cgroup;
  /** Undefined once the container has ended. */
  readonly ownCgroup: Cgroup | undefined;
  readonly places: readonly MeasuredPlace[];
  /** Undefined at the first look at a pod that an earlier kubelet has started. */
  readonly before: Counters | undefined;
  /** The OOM killer has ended one of its processes since the look before. */
  readonly isOomKilled: boolean;
  /** It has ended as a container does whose start finds no memory. */
  readonly mayLackRoom: boolean;
  /** The run before has ended in the same way, at the limit on processes. */
  readonly repeatsTaskLimit: boolean;
}

export interface Look {
  readonly diagnosis: Diagnosis | undefined;
  /** The diagnosis tells of a kill or a refusal, of which the next look will find no trace. */
  readonly isOfEvent: boolean;
  readonly counters: Counters;
}

export async function lookAt(run: Run): Promise<Look> {
  const { container, podCgroup, ownCgroup, places, before } = run;
  const pod = await readMemory(podCgroup);
  const own = ownCgroup && (await readMemory(ownCgroup));
  const podTasks = await readTasks(podCgroup);
  const ownTasks = ownCgroup && (await readTasks(ownCgroup));
  const counters: Counters = {
    podFiles: pod.ofFiles,
    ownFiles: own?.ofFiles ?? 0,
    podRefusals: podTasks.refusals,
    ownRefusals: ownTasks?.refusals ?? 0,
    peakTasks: podTasks.peak,
  };
  const found = (diagnosis: Diagnosis | undefined, isOfEvent = false): Look => ({ diagnosis, isOfEvent, counters });

  if (run.isOomKilled) return found(diagnoseOomKill({ container, pod, own, before, places }), true);
  const noRoom = run.mayLackRoom ? diagnoseNoRoom({ container, pod, own: undefined, before, places }) : undefined;
  if (noRoom !== undefined) return found(noRoom);

  const hasRisen = (counter: 'podRefusals' | 'ownRefusals' | 'peakTasks'): boolean =>
    before !== undefined && counters[counter] > before[counter];
  if (ownCgroup !== undefined && ownTasks !== undefined) {
    // The pod's counter does not say which container was refused. It is taken for the one with most of the tasks.
    const wasRefused = hasRisen('ownRefusals') || (hasRisen('podRefusals') && 2 * ownTasks.current >= podTasks.current);
    if (wasRefused || isAtTaskLimit(podTasks) || isAtTaskLimit(ownTasks))
      return found(await diagnoseTasks(ownCgroup, ownTasks, podTasks.limit), wasRefused);
    return found(diagnoseSpace(places) ?? (await diagnoseOpenFiles(await readProcessIds(ownCgroup))));
  }

  // Under cgroup v1, the count of refused forks has gone with the container's cgroup. The pod's peak remains, but it shows
  // only the first time that the limit was reached.
  const isPeakAtLimit = podTasks.limit > 0 && podTasks.peak >= podTasks.limit;
  const isByPeak = isPeakAtLimit && (hasRisen('peakTasks') || (run.repeatsTaskLimit && podTasks.refusals === 0));
  const wasAtLimit = isByPeak || hasRisen('podRefusals') || isAtTaskLimit(podTasks);
  return found(wasAtLimit ? taskLimitReached(podTasks.limit) : diagnoseSpace(places));
}
