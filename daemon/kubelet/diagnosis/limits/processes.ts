// The limit on a pod's processes, which also counts threads and zombies.
import type { Diagnosis } from '../../../apimachinery/balsa/pod-diagnosis.ts';
import { type Cgroup, readProcessIds, readThreadIds, type TaskReading } from './cgroup-readings.ts';

/** No field of a pod sets the limit: its node does. */
const field = 'spec.nodeName';
const raise = "raise the node's --pod-max-pids";

export const isAtTaskLimit = ({ limit, current }: TaskReading): boolean => limit > 0 && current >= limit;

function limitText(limit: number): string {
  return limit > 0 ? `the limit of ${limit} processes and threads` : "the node's limit on processes and threads";
}

/** For a container that has ended, and taken its processes with it. */
export const taskLimitReached = (limit: number): Diagnosis => ({
  reason: 'ProcessLimitReached',
  field,
  finding: `the pod has reached ${limitText(limit)}`,
  remedy: `make the program start fewer processes and threads, and wait for those that end, or ${raise}`,
});

/** For a running container that is at a limit, or was refused a fork. `tasks` are the container's own. */
export async function diagnoseTasks(cgroup: Cgroup, tasks: TaskReading, podLimit: number): Promise<Diagnosis> {
  const limit = isAtTaskLimit(tasks) ? tasks.limit : podLimit || tasks.limit;
  const reached = taskLimitReached(limit);
  // Another container holds them, or the burst is over.
  if (tasks.current < limit / 2 || limit === 0) return reached;

  const processes = (await readProcessIds(cgroup)).length;
  const threads = (await readThreadIds(cgroup)).length;
  const zombies = tasks.current - threads;
  if (zombies > threads)
    return {
      ...reached,
      finding: `${reached.finding}, and ${zombies} of them are zombies that no process waits for`,
      remedy: "run the program under an init such as tini, or set the pod's shareProcessNamespace",
    };
  const holders = `${threads} threads in ${processes} process${processes === 1 ? '' : 'es'}`;
  return {
    ...reached,
    finding: `${reached.finding}, and the container has ${threads > processes ? holders : `${processes} processes`}`,
  };
}
