import { canonicalQuantity, unitsOf } from '../../apimachinery/quantity.ts';
import { amountOf, type EvictionSignal, type KubeletSettings } from '../../config/kubelet-settings.ts';
import type { PodsBudget } from '../container/qos-tiers.ts';
import type { HostResources, Machine } from './host-facts.ts';

export interface NodeAllocation extends HostResources {
  /** For the `kubepods` cgroup. It includes the eviction threshold, so that eviction comes before the OOM killer. */
  readonly budget: PodsBudget;
}

const kibibytes = (bytes: number): string => `${Math.floor(bytes / 1024)}Ki`;

/** Returns what is left for pods. Throws when that is nothing. */
function left(resource: string, capacity: number, kept: number, format: (amount: number) => string): number {
  if (kept === 0 || kept < capacity) return capacity - kept;
  throw new Error(
    `no ${resource} is left for pods: the node has ${format(capacity)}, and ${format(kept)} is reserved; ` +
      'lower --system-reserved, --kube-reserved or --eviction-hard',
  );
}

/** Allocatable is the capacity without what is reserved, the hard eviction thresholds, and the memory that is huge pages. */
export function allocate(machine: Machine, maxPods: number, { reserved, eviction }: KubeletSettings): NodeAllocation {
  const { cpus, memoryBytes, diskBytes, hugepages } = machine;
  const threshold = (signal: EvictionSignal, capacity: number): number => {
    const hard = eviction.thresholds.find((one) => one.signal === signal && one.gracePeriodMs === undefined);
    return hard === undefined ? 0 : amountOf(hard.amount, capacity);
  };
  const keptMemory = reserved.memoryBytes + threshold('memory.available', memoryBytes);
  const keptDisk = reserved.storageBytes + threshold('nodefs.available', diskBytes);
  const milliCpus = left('cpu', cpus * 1000, reserved.milliCpus, (milli) => `${milli}m`);
  const pids = left('pid', machine.pids, reserved.pids, String);
  const hugeBytes = Object.values(hugepages).reduce((sum, amount) => sum + unitsOf(amount), 0);
  const shared = { pods: String(maxPods), ...hugepages };
  return {
    memoryBytes,
    capacity: {
      cpu: String(cpus),
      ...shared,
      memory: kibibytes(memoryBytes),
      'ephemeral-storage': canonicalQuantity(diskBytes),
    },
    allocatable: {
      cpu: canonicalQuantity(`${milliCpus}m`),
      ...shared,
      memory: kibibytes(Math.max(0, left('memory', memoryBytes, keptMemory, kibibytes) - hugeBytes)),
      'ephemeral-storage': canonicalQuantity(Math.floor(left('ephemeral-storage', diskBytes, keptDisk, kibibytes))),
    },
    budget: {
      milliCpus,
      memoryBytes: reserved.memoryBytes === 0 ? 0 : memoryBytes - reserved.memoryBytes,
      pids: reserved.pids === 0 ? 0 : pids,
    },
  };
}
