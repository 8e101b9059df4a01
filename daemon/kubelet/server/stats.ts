import { statfs } from 'node:fs/promises';
import { ContainerState } from '../../../proto/generated/cri/runtime/v1/api.ts';
import { formatTime } from '../../apimachinery/time.ts';
import { labels } from '../../host/container-labels.ts';
import type { KubeletContext } from '../context.ts';
import type { ContainerStats } from '../runtime/runtime.ts';
import type { DirectorySize, DirectorySizes } from './directory-sizes.ts';
import { nodeUsage } from './node-usage.ts';
import { withStorageAndNetwork } from './pod-stats.ts';
import { volumeStats } from './volume-stats.ts';

interface CpuStats {
  readonly time: string;
  readonly usageNanoCores?: number;
  readonly usageCoreNanoSeconds: number;
}

interface MemoryStats {
  readonly time: string;
  readonly availableBytes?: number;
  readonly usageBytes: number;
  readonly workingSetBytes: number;
  readonly rssBytes: number;
}

export interface ContainerSummary {
  readonly id: string;
  /** The data that the container has written outside its volumes. */
  readonly layer: DirectorySize;
  readonly name: string;
  readonly startTime?: string;
  readonly cpu: CpuStats;
  readonly memory: MemoryStats;
}

export interface PodSummary {
  readonly podRef: { readonly name: string; readonly namespace: string; readonly uid: string };
  readonly startTime?: string;
  readonly containers: ContainerSummary[];
  readonly cpu: CpuStats;
  readonly memory: MemoryStats;
}

/** A rate over less says little, whoever looks how often; one over more is not about now. Nanoseconds. */
const shortestWindow = 900_000_000n;
const longestWindow = 120_000_000_000n;

interface Sample {
  readonly at: bigint;
  readonly used: bigint;
  readonly rate: number | undefined;
  /** By this process's monotonic clock. */
  readonly seenAt: bigint;
}

/** CPU use between two looks at a container, by its id, in billionths of a core. */
export class UsageRates {
  readonly #last = new Map<string, Sample>();

  /** `at`: nanoseconds; `used`: billionths of a core's seconds, since the container started. */
  rate(id: string, at: bigint, used: bigint): number | undefined {
    const before = this.#last.get(id);
    const window = before === undefined ? 0n : at - before.at;
    if (before !== undefined && window < shortestWindow) return before.rate;
    const isRecent = before !== undefined && window <= longestWindow && used >= before.used;
    const rate = isRecent ? Number(((used - before.used) * 1_000_000_000n) / window) : undefined;
    // The entry moves to the end of the map, so that the least recently used one is evicted first.
    this.#last.delete(id);
    const now = process.hrtime.bigint();
    this.#last.set(id, { at, used, rate, seenAt: now });
    for (const [oldId, { seenAt }] of this.#last) {
      if (now - seenAt <= longestWindow) break;
      this.#last.delete(oldId);
    }
    return rate;
  }
}

function containerSummary(stats: ContainerStats, rates: UsageRates): ContainerSummary {
  const { attributes, cpu, memory, writableLayer } = stats;
  const at = cpu?.timestamp ?? 0n;
  const time = formatTime(new Date(Number(at / 1_000_000n)));
  const used = cpu?.usageCoreNanoSeconds?.value ?? 0n;
  const rate = rates.rate(attributes?.id ?? '', at, used);
  const available = Number(memory?.availableBytes?.value ?? 0n);
  return {
    id: attributes?.id ?? '',
    layer: {
      usedBytes: Number(writableLayer?.usedBytes?.value ?? 0n),
      inodesUsed: Number(writableLayer?.inodesUsed?.value ?? 0n),
    },
    name: attributes?.labels[labels.containerName] ?? attributes?.metadata?.name ?? '',
    cpu: { time, ...(rate === undefined ? {} : { usageNanoCores: rate }), usageCoreNanoSeconds: Number(used) },
    memory: {
      time,
      ...(available === 0 ? {} : { availableBytes: available }),
      usageBytes: Number(memory?.usageBytes?.value ?? memory?.workingSetBytes?.value ?? 0n),
      workingSetBytes: Number(memory?.workingSetBytes?.value ?? 0n),
      rssBytes: Number(memory?.rssBytes?.value ?? 0n),
    },
  };
}

/** Returns the resources that each pod's containers use, as the runtime counts it. */
export async function podSummaries(context: KubeletContext, rates: UsageRates): Promise<PodSummary[]> {
  const pods = new Map<string, PodSummary & { containers: ContainerSummary[] }>();
  const [all, running] = await Promise.all([
    context.runtime.listContainerStats(),
    context.runtime.listContainers({ state: { state: ContainerState.CONTAINER_RUNNING } }),
  ]);
  const ids = new Set(running.map(({ id }) => id));
  for (const stats of all.filter(({ attributes }) => ids.has(attributes?.id ?? ''))) {
    const label = (name: string): string => stats.attributes?.labels[name] ?? '';
    const uid = label(labels.podUid);
    if (uid === '') continue;
    const summary = containerSummary(stats, rates);
    const { containerStatuses = [], initContainerStatuses = [], startTime } = context.status.current(uid) ?? {};
    const startedAt = [...containerStatuses, ...initContainerStatuses].find(({ containerID }) =>
      containerID?.endsWith(summary.id),
    )?.state?.running?.startedAt;
    const container = { ...summary, ...(startedAt && { startTime: startedAt }) };
    const pod = pods.get(uid);
    if (pod !== undefined) {
      pod.containers.push(container);
      continue;
    }
    pods.set(uid, {
      podRef: { name: label(labels.podName), namespace: label(labels.podNamespace), uid },
      ...(startTime === undefined ? {} : { startTime }),
      containers: [container],
      cpu: container.cpu,
      memory: container.memory,
    });
  }
  return [...pods.values()].map((pod) => ({ ...pod, ...totals(pod.containers) }));
}

function totals(containers: readonly ContainerSummary[]): Pick<PodSummary, 'cpu' | 'memory'> {
  const sum = (of: (container: ContainerSummary) => number): number =>
    containers.reduce((all, one) => all + of(one), 0);
  const time = containers[0]?.cpu.time ?? formatTime();
  return {
    cpu: {
      time,
      usageNanoCores: sum(({ cpu }) => cpu.usageNanoCores ?? 0),
      usageCoreNanoSeconds: sum(({ cpu }) => cpu.usageCoreNanoSeconds),
    },
    memory: {
      time,
      usageBytes: sum(({ memory }) => memory.usageBytes),
      workingSetBytes: sum(({ memory }) => memory.workingSetBytes),
      rssBytes: sum(({ memory }) => memory.rssBytes),
    },
  };
}

/** The body of `/stats/summary`. Without `directories`, pods have only CPU and memory. */
export async function statsSummary(
  context: KubeletContext,
  nodeName: string,
  rates: UsageRates,
  directories: DirectorySizes | undefined,
): Promise<object> {
  const [usage, pods, disk, images, volumes] = await Promise.all([
    context.simulation?.usage() ?? nodeUsage(),
    podSummaries(context, rates),
    statfs(context.paths.root),
    context.runtime.imageFsInfo(),
    directories && volumeStats(context, nodeName),
  ]);
  const time = formatTime();
  const nanos = BigInt(Math.round(usage.cpuSeconds * 1e9));
  const rate = rates.rate('node', BigInt(Date.now()) * 1_000_000n, nanos);
  const capacityBytes = disk.blocks * disk.bsize;
  const availableBytes = disk.bavail * disk.bsize;
  const fs = { time, capacityBytes, availableBytes, usedBytes: capacityBytes - disk.bfree * disk.bsize };
  return {
    node: {
      nodeName,
      startTime: formatTime(new Date(Date.now() - process.uptime() * 1000)),
      cpu: { time, ...(rate === undefined ? {} : { usageNanoCores: rate }), usageCoreNanoSeconds: Number(nanos) },
      memory: {
        time,
        availableBytes: usage.availableBytes,
        usageBytes: usage.usedBytes,
        workingSetBytes: usage.workingSetBytes,
        rssBytes: usage.rssBytes,
        pageFaults: usage.pageFaults,
        majorPageFaults: usage.majorPageFaults,
      },
      ...(usage.interfaces.length === 0
        ? {}
        : { network: { time, ...(usage.interfaces[0] as object), interfaces: usage.interfaces } }),
      rlimit: { time, maxpid: usage.maxProcesses, curproc: usage.processes },
      fs: { ...fs, inodes: disk.files, inodesFree: disk.ffree, inodesUsed: disk.files - disk.ffree },
      runtime: { imageFs: { ...fs, usedBytes: Number(images[0]?.usedBytes?.value ?? 0n) } },
      unusedVolumes: volumes?.unused.map(({ claim, ...figures }) => ({ ...figures, pvcRef: claim })),
    },
    pods:
      directories === undefined
        ? pods.map((pod) => ({ ...pod, containers: pod.containers.map(({ id: _, layer: __, ...rest }) => rest) }))
        : await withStorageAndNetwork(context, pods, volumes?.ofPods ?? [], directories),
  };
}
