import { truncate } from 'node:fs/promises';
import { join } from 'node:path';
import type { Pod } from '../../apimachinery/types/core-v1.ts';
import { type DiskUnit, usageOf } from '../../host/disk-usage.ts';
import { namesIn } from '../../host/files.ts';
import { upperDirectoryOf } from '../../host/mount-table.ts';
import { ifMissing } from '../../lib/errors.ts';
import { uidOf } from '../container/labels.ts';
import type { KubeletContext } from '../context.ts';
import type { ContainerdStore } from '../images/containerd-store.ts';
import { withLinkedLogs } from '../logs/pod-logs.ts';
import { containerDirectory, hostsFilePath, type KubeletPaths, podLogDirectory, volumeDirectory } from '../paths.ts';
import { emptyDirectory } from '../pod-files/remove.ts';
import type { PodState } from '../pods/pod-state.ts';
import { emptyDir } from '../volumes/empty-dir.ts';

const containerdTimeoutMs = 10_000;

/** A pod's `emptyDir` volumes that are on disk. */
export const scratchVolumes = (
  pod: Pod,
  paths: KubeletPaths,
): readonly { name: string; limit: string | undefined; path: string }[] =>
  (pod.spec?.volumes ?? [])
    .filter(({ emptyDir: source }) => source !== undefined && !source.medium)
    .map(({ name, emptyDir: source }) => ({
      name,
      limit: source?.sizeLimit,
      path: volumeDirectory(paths, uidOf(pod), emptyDir.name, name),
    }));

/** The files that the kubelet has mounted into a pod's containers, which can write any amount to them. */
export const mountedFiles = (pod: Pod, paths: KubeletPaths): string[] => [
  hostsFilePath(paths, uidOf(pod)),
  containerDirectory(paths, uidOf(pod), ''),
];

/**
 * Measures the data that pods have written to the node's disks: emptyDirs, logs, /etc/hosts, termination messages, and
 * their containers' writable layers.
 */
export class PodStorage {
  readonly #context: KubeletContext;
  readonly #store: ContainerdStore | undefined;

  /** `store` is undefined with a runtime other than containerd. */
  constructor(context: KubeletContext, store: ContainerdStore | undefined) {
    this.#context = context;
    this.#store = store;
  }

  /** Returns a pod's disk usage outside its containers' layers. */
  async filesUsage({ pod }: PodState, unit: DiskUnit): Promise<number> {
    const { paths } = this.#context;
    const directory = podLogDirectory(paths, pod);
    const logs = await Promise.all((await namesIn(directory)).map((name) => withLinkedLogs(join(directory, name))));
    return usageOf(
      [...scratchVolumes(pod, paths).map(({ path }) => path), ...logs.flat(), ...mountedFiles(pod, paths)],
      unit,
    );
  }

  /** Measured where possible: the runtime's own figure is up to ten seconds old, and a disk fills faster. */
  async layerUsage(containerId: string, unit: DiskUnit): Promise<number> {
    const directory = await this.#layerDirectory(containerId);
    if (directory !== undefined) return usageOf([directory], unit);
    const stats = await this.#context.runtime.listContainerStats();
    const layer = stats.find(({ attributes }) => attributes?.id === containerId)?.writableLayer;
    return Number((unit === 'bytes' ? layer?.usedBytes : layer?.inodesUsed)?.value ?? 0n);
  }

  /**
   * Empties a pod's storage without the runtime, which can neither stop nor remove a container while it has no disk
   * space to record that. Only for a pod that will never run again.
   */
  async discard({ pod, runtime }: PodState): Promise<void> {
    const { paths } = this.#context;
    const directories = scratchVolumes(pod, paths).map(({ path }) => path);
    await truncate(hostsFilePath(paths, uidOf(pod))).catch(ifMissing(undefined));
    for (const { name, status } of runtime.containers) {
      const messages = containerDirectory(paths, uidOf(pod), name);
      for (const file of await namesIn(messages)) await truncate(join(messages, file)).catch(ifMissing(undefined));
      // The runtime has it open: only truncating frees it.
      if (status.logPath !== '') await truncate(status.logPath).catch(ifMissing(undefined));
      const layer = await this.#layerDirectory(status.id);
      if (layer !== undefined) directories.push(layer);
    }
    await Promise.all(directories.map(emptyDirectory));
  }

  /** Undefined unless the layer is the upper directory of an overlay mount. */
  async #layerDirectory(containerId: string): Promise<string | undefined> {
    if (this.#store === undefined) return undefined;
    const mounted = await upperDirectoryOf(`/${containerId}/rootfs`);
    if (mounted !== undefined) return mounted;
    // A container that has ended is not mounted.
    try {
      return await this.#store.writableDirectoryOf(containerId, AbortSignal.timeout(containerdTimeoutMs));
    } catch (err) {
      this.#context.logger.debug(
        { err, containerId },
        "cannot get the path of a container's writable layer from containerd",
      );
      return undefined;
    }
  }
}
