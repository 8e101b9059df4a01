import { specAmounts } from '../../apimachinery/quota-usage.ts';
import type { Pod } from '../../apimachinery/types/core-v1.ts';
import { labels } from '../../host/container-labels.ts';
import type { FileSystems } from '../../host/file-systems.ts';
import { cgroupUsage, findPodCgroup } from '../container/cgroup-usage.ts';
import { uidOf } from '../container/labels.ts';
import type { KubeletContext } from '../context.ts';
import type { PodState } from '../pods/pod-state.ts';
import type { Shortage } from './eviction-signals.ts';
import type { PodStorage } from './pod-storage.ts';

/**
 * Sorts pods for eviction: pods over their requests before those within, then by priority, then by how far over they
 * are. Inodes and PIDs cannot be requested, so priority and usage decide. `usage` is by uid.
 */
export function evictionOrder(
  pods: readonly Pod[],
  usage: ReadonlyMap<string, number>,
  resource: Shortage['resource'] = 'memory',
): Pod[] {
  const over = (pod: Pod): number =>
    (usage.get(uidOf(pod)) ?? 0) - (specAmounts(pod.spec, 'requests').get(resource)?.toNumber() ?? 0);
  const exceeds = (pod: Pod): number => Number(resource === 'pids' || over(pod) > 0);
  return [...pods].sort(
    (a, b) => exceeds(b) - exceeds(a) || (a.spec?.priority ?? 0) - (b.spec?.priority ?? 0) || over(b) - over(a),
  );
}

export interface UsageSources {
  readonly context: KubeletContext;
  readonly storage: PodStorage;
  readonly fileSystems: FileSystems;
}

async function memoryUsage({ context }: UsageSources): Promise<Map<string, number>> {
  const usage = new Map<string, number>();
  for (const { attributes, memory } of await context.runtime.listContainerStats()) {
    const uid = attributes?.labels[labels.podUid] ?? '';
    usage.set(uid, (usage.get(uid) ?? 0) + Number(memory?.workingSetBytes?.value ?? 0n));
  }
  return usage;
}

async function processCount({ context }: UsageSources, { pod }: PodState): Promise<number> {
  const cgroup = await findPodCgroup(uidOf(pod), context.cgroups);
  return cgroup === undefined ? 0 : (await cgroupUsage(cgroup, context.cgroups)).processes;
}

/** Counts only what is on the file system that is short. */
async function diskUsage({ storage, fileSystems }: UsageSources, state: PodState, { resource, fileSystem }: Shortage) {
  const unit = resource === 'inodes' ? 'inodes' : 'bytes';
  let used = fileSystem === 'node' ? await storage.filesUsage(state, unit) : 0;
  if (fileSystem === 'images' || fileSystems.images === undefined)
    for (const { status } of state.runtime.containers) used += await storage.layerUsage(status.id, unit);
  return used;
}

/** How much each pod has of what is short, by uid. A pod that cannot be measured is logged, and left out. */
export async function measurePods(
  sources: UsageSources,
  states: readonly PodState[],
  shortage: Shortage,
): Promise<Map<string, number>> {
  if (shortage.resource === 'memory') return memoryUsage(sources);
  const measure = shortage.resource === 'pids' ? processCount : diskUsage;
  const usage = new Map<string, number>();
  for (const state of states) {
    try {
      usage.set(uidOf(state.pod), await measure(sources, state, shortage));
    } catch (err) {
      sources.context.logger.warn({ err, pod: state.pod.metadata.name }, 'cannot measure a pod for eviction');
    }
  }
  return usage;
}
