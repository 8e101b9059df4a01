// Under cgroup v1, the kernel kills only the largest process of a container at its memory limit. If that is a worker, the
// container runs on, and nothing in its status shows the kill. Under cgroup v2 the whole container ends.
import { readFileSync } from 'node:fs';
import { cgroupUsage, findContainerCgroup, findPodCgroup } from './container/cgroup-usage.ts';
import type { KubeletContext } from './context.ts';
import { isRunning } from './pods/pod-runtime.ts';
import type { PodWorker } from './pods/pod-worker.ts';
import type { PodWorkers } from './pods/pod-workers.ts';

const killsOfHost = (): number => Number(/^oom_kill (\d+)$/m.exec(readFileSync('/proc/vmstat', 'utf8'))?.[1] ?? 0);

/** Returns a check for running containers that have lost a process since the last one. Their workers then look for the cause. */
export function oomKillReporter(context: KubeletContext, workers: PodWorkers): () => Promise<void> {
  let ofHost = 0;
  let reported = new Map<string, number>();
  // The count of a container that an earlier kubelet has started may be months old, so its first reading is only noted.
  const counted = new WeakSet<PodWorker>();
  const isUncounted = (worker: PodWorker): boolean =>
    !worker.state.limits.isNew && !counted.has(worker) && worker.state.runtime.containers.some(isRunning);

  return async () => {
    const kills = killsOfHost();
    const uncounted = new Set(workers.all.filter(isUncounted));
    for (const worker of uncounted) counted.add(worker);
    if (kills === 0 || (kills === ofHost && uncounted.size === 0)) return;
    ofHost = kills;

    const counts = new Map<string, number>();
    for (const worker of workers.all) {
      const { uid, state } = worker;
      const podCgroup = await findPodCgroup(uid, context.cgroups);
      for (const { name, status } of state.runtime.containers.filter(isRunning)) {
        const cgroup = podCgroup && (await findContainerCgroup(podCgroup, status.id, context.cgroups));
        const usage = cgroup ? await cgroupUsage(cgroup, context.cgroups) : undefined;
        if (!usage?.processes || usage.oomKills === 0) continue;
        counts.set(status.id, usage.oomKills);
        if (usage.oomKills === reported.get(status.id) || uncounted.has(worker)) continue;

        const remedy = usage.memoryLimitBytes > 0 ? 'raise resources.limits.memory' : 'set resources.requests.memory';
        const message = `A process of container ${name} was killed for lack of memory, and the container runs on: ${remedy}`;
        context.events.pod(state.pod, 'Warning', 'OOMKilling', message);
        state.limits.oomKilled.add(status.id);
        worker.wake();
      }
    }
    reported = counts;
  };
}
