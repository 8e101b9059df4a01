import type { LinuxContainerResources } from '../../../proto/generated/cri/runtime/v1/api.ts';

/** A cgroup's CPU share and limits. A limit of 0 means unlimited. */
export type CgroupResources = Pick<
  LinuxContainerResources,
  'cpuShares' | 'cpuQuota' | 'cpuPeriod' | 'memoryLimitInBytes'
> & {
  readonly pidsLimit?: bigint;
  /** Here 0 is no swap. Absent: the limit is left as it is. */
  readonly swapBytes?: bigint;
};

interface Setting {
  /** The directory of cgroup v1 it is in; the same in all of v2's. */
  readonly controller: string;
  readonly file: string;
  /** Undefined: the file is not written. */
  value(resources: CgroupResources): string | undefined;
}

const limit = (value: bigint, none: string): string => (value > 0n ? String(value) : none);
const pidsMax = ({ pidsLimit = 0n }: CgroupResources): string => limit(pidsLimit, 'max');

/**
 * Shares of cgroup v1 (1024 for a CPU) as a weight of v2 (100 for a CPU), on a curve through the ends and the middle of both ranges: the
 * one that Kubernetes 1.35 and later use for pods.
 */
export function cpuWeight(shares: bigint): bigint {
  const exponent = Math.log2(Math.min(Math.max(Number(shares), 2), 262_144));
  const weight = 10 ** ((exponent * exponent + 125 * exponent) / 612 - 7 / 34);
  // Without the dust of floating point, which would lift 100 to 101.
  return BigInt(Math.ceil(Number(weight.toFixed(6))));
}

export const cgroup1Settings: readonly Setting[] = [
  { controller: 'cpu', file: 'cpu.shares', value: ({ cpuShares }) => String(cpuShares) },
  { controller: 'cpu', file: 'cpu.cfs_quota_us', value: ({ cpuQuota }) => limit(cpuQuota, '-1') },
  {
    controller: 'memory',
    file: 'memory.limit_in_bytes',
    value: ({ memoryLimitInBytes }) => limit(memoryLimitInBytes, '-1'),
  },
  { controller: 'pids', file: 'pids.max', value: pidsMax },
];

export const cgroup2Settings: readonly Setting[] = [
  { controller: '', file: 'cpu.weight', value: ({ cpuShares }) => String(cpuWeight(cpuShares)) },
  { controller: '', file: 'cpu.max', value: ({ cpuQuota, cpuPeriod }) => `${limit(cpuQuota, 'max')} ${cpuPeriod}` },
  { controller: '', file: 'memory.max', value: ({ memoryLimitInBytes }) => limit(memoryLimitInBytes, 'max') },
  { controller: '', file: 'memory.swap.max', value: ({ swapBytes }) => swapBytes?.toString() },
  { controller: '', file: 'pids.max', value: pidsMax },
];

const infinity = 2n ** 64n - 1n;

/** Properties of a slice, each an unsigned number, as systemd's D-Bus interface has them. */
export const sliceProperties = (resources: CgroupResources): Readonly<Record<string, bigint>> => ({
  CPUWeight: cpuWeight(resources.cpuShares),
  CPUQuotaPerSecUSec: resources.cpuQuota > 0n ? (resources.cpuQuota * 1_000_000n) / resources.cpuPeriod : infinity,
  MemoryMax: resources.memoryLimitInBytes > 0n ? resources.memoryLimitInBytes : infinity,
  ...(resources.swapBytes !== undefined && { MemorySwapMax: resources.swapBytes }),
  TasksMax: resources.pidsLimit || infinity,
});
