import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { formatTime } from '../../apimachinery/time.ts';
import { fileSystemUsage } from '../../host/file-system-usage.ts';
import { findContainerCgroup, findPodCgroup, processOf } from '../container/cgroup-usage.ts';
import type { KubeletContext } from '../context.ts';
import { withLinkedLogs } from '../logs/pod-logs.ts';
import { podLogDirectory } from '../paths.ts';
import type { VolumeUsage } from '../volumes/plugin.ts';
import type { DirectorySize, DirectorySizes } from './directory-sizes.ts';
import { linkUsage } from './node-usage.ts';
import type { PodSummary } from './stats.ts';

/** The counters of the pod's network namespace, read through one of its processes. Undefined once they have ended. */
async function networkOf({ cgroups }: KubeletContext, { podRef, containers }: PodSummary, time: string) {
  const pod = await findPodCgroup(podRef.uid, cgroups);
  const container = pod && (await findContainerCgroup(pod, containers[0]?.id ?? '', cgroups));
  const pid = container && (await processOf(container, cgroups));
  if (!pid) return undefined;
  const read = (file: string): Promise<string> => readFile(`/proc/${pid}/net/${file}`, 'utf8').catch(() => '');
  const interfaces = linkUsage(await read('dev'), await read('route'));
  return interfaces.length === 0 ? undefined : { time, ...interfaces[0], interfaces };
}

const total = (sizes: readonly (Partial<DirectorySize> | undefined)[]): DirectorySize => ({
  usedBytes: sizes.reduce((sum, size) => sum + (size?.usedBytes ?? 0), 0),
  inodesUsed: sizes.reduce((sum, size) => sum + (size?.inodesUsed ?? 0), 0),
});

/** Adds to the pods of `/stats/summary` their volumes, network and ephemeral storage. */
export async function withStorageAndNetwork(
  context: KubeletContext,
  pods: readonly PodSummary[],
  volumes: readonly VolumeUsage[],
  directories: DirectorySizes,
): Promise<object[]> {
  const logsOf = ({ podRef }: PodSummary, container: string): string =>
    join(podLogDirectory(context.paths, { metadata: podRef, spec: { containers: [] } }), container);
  const disk = await fileSystemUsage(context.paths.root);
  const logDirectories = pods.flatMap((pod) => pod.containers.map(({ name }) => logsOf(pod, name)));
  const logPaths = new Map(
    await Promise.all(logDirectories.map(async (path) => [path, await withLinkedLogs(path)] as const)),
  );
  const sizes = await directories.of([
    ...volumes.flatMap(({ directory }) => directory?.path ?? []),
    ...[...logPaths.values()].flat(),
  ]);
  const time = formatTime();
  const onDisk = (size: DirectorySize | undefined) => size && { time, ...disk, ...size };
  const logSize = (directory: string): DirectorySize | undefined =>
    sizes.get(directory) && total((logPaths.get(directory) ?? []).map((path) => sizes.get(path)));
  const volumeStats = ({ podUid: _, volume, claim, directory, ...amounts }: VolumeUsage) => ({
    time,
    ...amounts,
    ...(directory && sizes.get(directory.path)),
    name: volume,
    pvcRef: claim,
  });
  const statsOf = async (pod: PodSummary): Promise<object> => {
    const own = volumes.filter(({ podUid }) => podUid === pod.podRef.uid);
    const containers = pod.containers.map(({ id: _, layer, ...container }) => ({
      ...container,
      rootfs: onDisk(layer),
      logs: onDisk(logSize(logsOf(pod, container.name))),
    }));
    const ephemeral = [
      ...containers.flatMap(({ rootfs, logs }) => [rootfs, logs]),
      ...own.map(({ directory }) => (directory?.isOnDisk ? sizes.get(directory.path) : undefined)),
    ];
    return {
      ...pod,
      containers,
      network: await networkOf(context, pod, time),
      volume: own.length === 0 ? undefined : own.map(volumeStats),
      'ephemeral-storage': onDisk(total(ephemeral)),
    };
  };
  return Promise.all(pods.map(statsOf));
}
