import { join } from 'node:path';
import type { Diagnosis } from '../../apimachinery/balsa/pod-diagnosis.ts';
import { isSidecar } from '../../apimachinery/host-ports.ts';
import { parseQuantity, unitsOf, zeroQuantity } from '../../apimachinery/quantity.ts';
import type { Container, Pod } from '../../apimachinery/types/core-v1.ts';
import { usageOf } from '../../host/disk-usage.ts';
import { errorMessage } from '../../lib/errors.ts';
import type { KubeletContext } from '../context.ts';
import { withLinkedLogs } from '../logs/pod-logs.ts';
import { type KubeletPaths, podLogDirectory } from '../paths.ts';
import { isCritical } from '../pods/critical-pod.ts';
import { newestContainer } from '../pods/pod-runtime.ts';
import type { PodWorker } from '../pods/pod-worker.ts';
import type { PodWorkers } from '../pods/pod-workers.ts';
import { mountedFiles, type PodStorage, scratchVolumes } from './pod-storage.ts';

const resource = 'ephemeral-storage';

/** The containers whose limits add up to the pod's. */
const countedContainers = ({ spec }: Pod): Container[] => [
  ...spec.containers,
  ...(spec.initContainers ?? []).filter((one) => isSidecar(one) && one.resources?.limits?.[resource] !== undefined),
];

interface ExceededLimit {
  /** In the words of its event. */
  readonly message: string;
  readonly diagnosis: Diagnosis;
}

const exceeded = (field: string, finding: string, message: string): ExceededLimit => ({
  message,
  diagnosis: { reason: 'StorageLimitExceeded', field, finding, remedy: 'raise that limit, or write less' },
});

function limitField({ spec }: Pod, name: string | undefined): string {
  const list = spec.containers.some((one) => one.name === name) ? 'containers' : 'initContainers';
  return `spec.${list}[${spec[list]?.findIndex((one) => one.name === name)}].resources.limits.${resource}`;
}

/**
 * Which limit of its own a pod exceeds with what it keeps on the node's disk; undefined: none.
 * `layers`: bytes that each container has written into its image, by name.
 */
export async function exceededStorageLimit(
  pod: Pod,
  paths: KubeletPaths,
  layers: ReadonlyMap<string, number>,
): Promise<ExceededLimit | undefined> {
  const containers = countedContainers(pod);
  const limits = containers.map(({ resources }) => unitsOf(resources?.limits?.[resource]));
  const volumes = scratchVolumes(pod, paths);
  let inVolumes = 0;
  for (const { name, limit, path } of volumes) {
    // Reading a tree costs: only where something depends on it.
    if (limit === undefined && limits.every((one) => one === 0)) continue;
    const used = await usageOf([path]);
    inVolumes += used;
    if (limit !== undefined && unitsOf(limit) > 0 && used > unitsOf(limit))
      return exceeded(
        `spec.volumes[${pod.spec.volumes?.findIndex((one) => one.name === name)}].emptyDir.sizeLimit`,
        `volume ${name} has outgrown its limit`,
        `Usage of EmptyDir volume ${JSON.stringify(name)} exceeds the limit ${JSON.stringify(limit)}. `,
      );
  }
  if (limits.every((one) => one === 0)) return undefined;
  let inContainers = 0;
  for (const [index, { name, resources }] of containers.entries()) {
    const used =
      (layers.get(name) ?? 0) + (await usageOf(await withLinkedLogs(join(podLogDirectory(paths, pod), name))));
    inContainers += used;
    if (limits[index]! > 0 && used > limits[index]!)
      return exceeded(
        limitField(pod, name),
        `the files and logs of container ${name} have outgrown its limit`,
        `Container ${name} exceeded its local ephemeral storage limit ${JSON.stringify(resources?.limits?.[resource])}. `,
      );
  }
  const total = containers
    .map(({ resources }) => parseQuantity(resources?.limits?.[resource] ?? 0))
    .reduce((sum, one) => sum.add(one), zeroQuantity);
  // One without a limit may use what it likes, and so may the pod.
  if (limits.some((one) => one === 0)) return undefined;
  if (inVolumes + inContainers + (await usageOf(mountedFiles(pod, paths))) <= total.toNumber()) return undefined;
  return exceeded(
    limitField(pod, containers[0]?.name),
    "the pod's files, logs and volumes have outgrown the sum of its limits",
    `Pod ephemeral local storage usage exceeds the total limit of containers ${total}. `,
  );
}

/** The pods that keep more on the node's disk than they may, except critical ones. One that cannot be measured is reported, and hides no other. */
export async function podsOverStorageLimits(
  context: KubeletContext,
  workers: PodWorkers,
  storage: PodStorage,
): Promise<(ExceededLimit & { worker: PodWorker })[]> {
  const over: (ExceededLimit & { worker: PodWorker })[] = [];
  for (const worker of workers.all.filter(({ active, state }) => active && !isCritical(state.pod))) {
    const { pod, runtime } = worker.state;
    try {
      const layers = new Map<string, number>();
      for (const { name, resources } of countedContainers(pod)) {
        const id = newestContainer(runtime, name)?.status.id;
        if (id !== undefined && resources?.limits?.[resource] !== undefined)
          layers.set(name, await storage.layerUsage(id, 'bytes'));
      }
      const limit = await exceededStorageLimit(pod, context.paths, layers);
      if (limit !== undefined) over.push({ worker, ...limit });
    } catch (err) {
      context.logger.warn({ err, pod: pod.metadata.name }, 'cannot check the storage limits of a pod');
      context.events.pod(pod, 'Warning', 'FailedStorageCheck', errorMessage(err));
    }
  }
  return over;
}
