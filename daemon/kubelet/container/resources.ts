import { LinuxContainerResources } from '../../../proto/generated/cri/runtime/v1/api.ts';
import { isSidecar } from '../../apimachinery/host-ports.ts';
import { milliOf, unitsOf } from '../../apimachinery/quantity.ts';
import { containerAmounts, specAmounts } from '../../apimachinery/quota-usage.ts';
import type { Container, Pod, ResourceRequirements } from '../../apimachinery/types/core-v1.ts';
import type { CgroupResources } from './cgroup-settings.ts';
import { qosClass } from './qos.ts';
import { containerSwapMax, podSwapBytes, type SwapPool } from './swap.ts';

const minShares = 2;
const maxShares = 262_144;
const sharesPerCpu = 1024;
const quotaPeriodUs = 100_000;
const minQuotaUs = 1000;

/** The node facts that resources depend on. */
export interface NodeResources {
  readonly memoryBytes: number;
  readonly cgroup2: boolean;
  readonly hasSwapController?: (() => boolean) | undefined;
  /** The swap that pods share. Absent with NoSwap. */
  readonly swapBytes?: (() => number) | undefined;
}

export function milliCpuToShares(milli: number): number {
  if (milli === 0) return minShares;
  return Math.min(maxShares, Math.max(minShares, Math.floor((milli * sharesPerCpu) / 1000)));
}

/** CPU time in microseconds per period; 0 for no limit. */
export function milliCpuToQuota(milli: number): number {
  return milli === 0 ? 0 : Math.max(minQuotaUs, Math.floor((milli * quotaPeriodUs) / 1000));
}

/** Returns the pod-level memory request that no container claims, divided evenly among the containers. */
function spareMemory({ spec }: Pod): number {
  const whole = unitsOf(spec?.resources?.requests?.['memory']);
  if (whole === 0) return 0;
  const asked = containerAmounts(spec, 'requests').get('memory')?.toNumber() ?? 0;
  return Math.floor(Math.max(0, whole - asked) / (spec.containers.length + (spec.initContainers ?? []).length));
}

/**
 * How soon the kernel kills a container when memory runs out: last the guaranteed ones, first those that asked for
 * nothing, and in between by how much of the node's memory they asked for. A sidecar never goes before the containers that it serves.
 */
export function oomScoreAdjust(pod: Pod, container: Container, memoryBytes: number): number {
  if (pod.spec.priorityClassName === 'system-node-critical') return -997;
  const qos = qosClass(pod);
  if (qos === 'Guaranteed') return -997;
  if (qos === 'BestEffort') return 1000;
  const requestOf = ({ resources }: Container): number => unitsOf(resources?.requests?.['memory']);
  const runsAsSidecar = pod.spec.initContainers?.some((one) => one.name === container.name && isSidecar(one));
  const floor = runsAsSidecar ? Math.min(...pod.spec.containers.map(requestOf)) : 0;
  const requested = Math.max(requestOf(container), floor) + spareMemory(pod);
  const score = 1000 - Math.floor((1000 * requested) / memoryBytes);
  if (score < 3) return 3;
  return score === 1000 ? 999 : score;
}

function cpuAndMemory(resources: ResourceRequirements | undefined): Partial<LinuxContainerResources> {
  const limit = milliOf(resources?.limits?.['cpu']);
  const request = resources?.requests?.['cpu'] === undefined ? limit : milliOf(resources.requests['cpu']);
  return {
    cpuShares: BigInt(milliCpuToShares(request)),
    cpuQuota: BigInt(milliCpuToQuota(limit)),
    cpuPeriod: BigInt(quotaPeriodUs),
    memoryLimitInBytes: BigInt(unitsOf(resources?.limits?.['memory'])),
  };
}

/** A container without a limit of its own has that of its pod. */
function withLimitsOfPod(pod: Pod, { resources }: Container): ResourceRequirements {
  const { cpu, memory } = pod.spec?.resources?.limits ?? {};
  return { ...resources, limits: { ...(cpu && { cpu }), ...(memory && { memory }), ...resources?.limits } };
}

const swapPoolOf = ({ memoryBytes, swapBytes }: NodeResources): SwapPool => ({
  memoryBytes,
  swapBytes: swapBytes?.() ?? 0,
});

export function linuxResources(pod: Pod, container: Container, node: NodeResources): LinuxContainerResources {
  const limits = cpuAndMemory(withLimitsOfPod(pod, container));
  const limitsSwap = node.hasSwapController?.() === true;
  const swapMax = containerSwapMax(pod, container, swapPoolOf(node));
  return LinuxContainerResources.fromPartial({
    ...limits,
    // cgroup v1 limits only the sum of memory and swap, and containers get no swap there.
    ...(limitsSwap && !node.cgroup2 && { memorySwapLimitInBytes: limits.memoryLimitInBytes ?? 0n }),
    oomScoreAdj: BigInt(oomScoreAdjust(pod, container, node.memoryBytes)),
    hugepageLimits: Object.entries(container.resources?.limits ?? {})
      .filter(([name]) => name.startsWith('hugepages-'))
      .map(([name, value]) => ({
        // `2Mi` is `2MB` to the kernel's hugetlb controller.
        pageSize: `${name.slice('hugepages-'.length).replace(/i$/, '')}B`,
        limit: BigInt(unitsOf(value)),
      })),
    // One process out of memory ends its container, not a random part of it.
    unified: node.cgroup2 ? { 'memory.oom.group': '1', ...(limitsSwap && { 'memory.swap.max': swapMax }) } : {},
  });
}

/**
 * Returns the pod-level resources where they are set, and otherwise the most that its containers need at one time, init
 * containers included. CPU and memory are unlimited unless every container limits them. The RuntimeClass's overhead
 * comes on top.
 */
export function podRequirements({ spec }: Pod): ResourceRequirements {
  const all = [...(spec.containers ?? []), ...(spec.initContainers ?? [])];
  const isLimited = (name: string): boolean =>
    milliOf(spec.resources?.limits?.[name]) > 0 || all.every(({ resources }) => milliOf(resources?.limits?.[name]) > 0);
  const list = (kind: 'limits' | 'requests', names: readonly string[]): Record<string, string> => {
    const amounts = specAmounts(spec, kind);
    const milli = (name: string): number => milliOf(amounts.get(name)?.toString()) + milliOf(spec.overhead?.[name]);
    return Object.fromEntries(names.map((name) => [name, `${milli(name)}m`]));
  };
  return { requests: list('requests', ['cpu', 'memory']), limits: list('limits', ['cpu', 'memory'].filter(isLimited)) };
}

/** Thousandths of a CPU that the pod asks for. */
export const milliCpuRequest = (pod: Pod): number => milliOf(podRequirements(pod).requests?.['cpu']);

/** A share of the CPU without any limit. */
export const cpuShare = (milliCpus: number): LinuxContainerResources =>
  LinuxContainerResources.fromPartial({
    cpuShares: BigInt(milliCpuToShares(milliCpus)),
    cpuPeriod: BigInt(quotaPeriodUs),
  });

export function podLinuxResources(pod: Pod): LinuxContainerResources {
  return LinuxContainerResources.fromPartial(cpuAndMemory(podRequirements(pod)));
}

/** The limits of a pod's own cgroup. With NoSwap, each container has a limit of 0, and the pod needs none. */
export function podCgroupResources(pod: Pod, node: NodeResources): CgroupResources {
  const swapBytes = node.cgroup2 && node.swapBytes !== undefined ? podSwapBytes(pod, swapPoolOf(node)) : undefined;
  return { ...podLinuxResources(pod), ...(swapBytes !== undefined && { swapBytes: BigInt(swapBytes) }) };
}

/** Returns the containers' resources and the RuntimeClass's overhead, for a runtime that sizes its sandbox, such as a virtual machine. */
export function sandboxResources(pod: Pod): Record<'resources' | 'overhead', LinuxContainerResources | undefined> {
  const { overhead, ...spec } = pod.spec;
  return {
    resources: podLinuxResources({ ...pod, spec }),
    overhead: overhead && LinuxContainerResources.fromPartial(cpuAndMemory({ requests: overhead, limits: overhead })),
  };
}
