// Where cri-dockerd answers otherwise than CRI says.

import { posix } from 'node:path';
import type { CgroupHost } from '../../../host/cgroup-names.ts';
import { labels } from '../../../host/container-labels.ts';
import type { Logger } from '../../../lib/logger.ts';
import { cgroupUsage, findContainerCgroup, findPodCgroup } from '../../container/cgroup-usage.ts';
import { fullImageName } from '../../images/reference.ts';
import { overrideRuntime } from '../override-runtime.ts';
import type { ContainerRuntime, ContainerStats, Image } from '../runtime.ts';

/** Docker leaves out `docker.io/library/`, and calls an image without a name `<none>:<none>`. */
const withFullNames = (image: Image): Image => ({
  ...image,
  repoTags: image.repoTags.flatMap((name) => fullImageName(name) ?? []),
  repoDigests: image.repoDigests.flatMap((name) => fullImageName(name) ?? []),
});

/** An annotation with the paths of a container's recursively read-only mounts, which its status does not tell. */
const recursiveMounts = 'balsa.io/container.recursiveReadOnly';

/** A time that has not come is Go's zero time, which overflows to a negative number. */
const orZero = (nanoseconds: bigint): bigint => (nanoseconds < 0n ? 0n : nanoseconds);

/** cri-dockerd counts the page cache as working set, and reports no other figure of memory. */
async function withCgroupMemory(stats: ContainerStats, host: CgroupHost): Promise<ContainerStats> {
  const { attributes, memory } = stats;
  const pod = await findPodCgroup(attributes?.labels[labels.podUid] ?? '', host);
  const cgroup = pod && attributes && (await findContainerCgroup(pod, attributes.id, host));
  if (!cgroup || memory === undefined) return stats;
  const { workingSetBytes, memoryBytes, rssBytes, memoryLimitBytes } = await cgroupUsage(cgroup, host);
  const figure = (bytes: number): { value: bigint } => ({ value: BigInt(Math.max(0, bytes)) });
  return {
    ...stats,
    memory: {
      ...memory,
      workingSetBytes: figure(workingSetBytes),
      usageBytes: figure(memoryBytes),
      rssBytes: figure(rssBytes),
      availableBytes: figure(memoryLimitBytes - workingSetBytes),
    },
  };
}

export interface DockerRuntimeOptions {
  readonly cgroups: CgroupHost;
  /** Imports the images that ship with Balsa if `docker image prune` has removed them. */
  readonly restoreImages: () => Promise<void>;
  readonly logger: Logger;
}

/** Returns a runtime that keeps the contract of `ContainerRuntime`. */
export function dockerRuntime(
  cri: ContainerRuntime,
  { cgroups, restoreImages, logger }: DockerRuntimeOptions,
): ContainerRuntime {
  const releasing = new Set<string>();
  /** After `docker rm` a sandbox is listed without its pod, and holds its address and host ports until it is stopped. */
  const release = (id: string): void => {
    if (releasing.has(id)) return;
    releasing.add(id);
    cri
      .stopPodSandbox(id)
      .then(() => cri.removePodSandbox(id))
      .catch((err: unknown) => logger.warn({ err, id }, 'cannot release a sandbox that was removed from Docker'))
      .finally(() => releasing.delete(id));
  };
  return overrideRuntime(cri, {
    async runPodSandbox(config, handler) {
      await restoreImages();
      return cri.runPodSandbox(config, handler);
    },
    async listPodSandboxes(filter) {
      const sandboxes = await cri.listPodSandboxes(filter);
      for (const { id, metadata } of sandboxes) if (metadata?.uid === '') release(id);
      return sandboxes;
    },
    createContainer(sandboxId, config, sandbox) {
      const paths = config.mounts
        .filter((mount) => mount.recursiveReadOnly)
        .map((mount) => posix.resolve('/', mount.containerPath));
      const annotations = {
        ...config.annotations,
        ...(paths.length > 0 && { [recursiveMounts]: JSON.stringify(paths) }),
      };
      return cri.createContainer(sandboxId, { ...config, annotations }, sandbox);
    },
    async containerStatus(id) {
      const status = await cri.containerStatus(id);
      const paths: string[] = JSON.parse(status.annotations[recursiveMounts] ?? '[]');
      const mounts = status.mounts.map((mount) => ({
        ...mount,
        recursiveReadOnly: paths.includes(mount.containerPath),
      }));
      return { ...status, mounts, startedAt: orZero(status.startedAt), finishedAt: orZero(status.finishedAt) };
    },
    listContainerStats: async () =>
      Promise.all((await cri.listContainerStats()).map((stats) => withCgroupMemory(stats, cgroups))),
    listImages: async () => (await cri.listImages()).map(withFullNames),
    async imageStatus(name) {
      const image = await cri.imageStatus(name);
      return image && withFullNames(image);
    },
  });
}
