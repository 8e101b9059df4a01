import { join } from 'node:path';
import type { PersistentVolume, Pod, Volume } from '../../apimachinery/types/core-v1.ts';
import { errorMessage } from '../../lib/errors.ts';
import type { DownwardFacts } from '../container/downward.ts';
import { uidOf } from '../container/labels.ts';
import type { KubeletEvents } from '../events.ts';
import { namesIn, removeTree } from '../files.ts';
import { unmountBelow } from '../mount-table.ts';
import { type KubeletPaths, subPathsDirectory, volumeDirectory, volumesDirectory } from '../paths.ts';
import { configMap, downwardApi, projected, secret } from './api-volumes.ts';
import { claimedVolume } from './claimed-volume.ts';
import { emptyDir } from './empty-dir.ts';
import { hostPath } from './host-path.ts';
import { localVolume } from './local-volume.ts';
import { mountOptionsOf } from './mount.ts';
import { checkFirstMount, checkResponding, type OwnNode } from './mount-checks.ts';
import { nfs } from './nfs.ts';
import {
  type MountedVolume,
  VolumeError,
  VolumePending,
  type VolumePlugin,
  type VolumeSources,
  type VolumeUsage,
} from './plugin.ts';
import { groupOf } from './volume-groups.ts';
import { VolumeMetrics } from './volume-metrics.ts';
import { measureVolume } from './volume-usage.ts';

/** Every kind of volume there is but those of storage drivers, which come and go. */
export const volumePlugins: readonly VolumePlugin[] = [
  emptyDir,
  hostPath,
  configMap,
  secret,
  downwardApi,
  projected,
  localVolume,
  nfs,
];

export interface VolumeManager {
  /**
   * Sets up, or brings up to date, all volumes of a pod. Rejects with the VolumeError of the first that failed or, when none did,
   * with the VolumePending of the first that has to wait.
   */
  setUp(pod: Pod, facts: DownwardFacts, signal?: AbortSignal): Promise<ReadonlyMap<string, MountedVolume>>;
  /** Takes away all volumes of a pod by what is on disk. */
  tearDown(uid: string): Promise<void>;
  /** How full volumes are, as far as those who keep them say. */
  usage(): Promise<VolumeUsage[]>;
}

function unsupportedSource({ name: _, ...inline }: Volume, persistent: PersistentVolume | undefined): Error {
  const others = ['capacity', 'claimRef', 'nodeAffinity'];
  const [type] = Object.entries(persistent?.spec ?? inline).find(
    ([key, value]) => typeof value === 'object' && !Array.isArray(value) && !others.includes(key),
  ) ?? ['such'];
  const instead = type === 'gitRepo' ? 'clone into an emptyDir in an init container' : 'use a CSI driver';
  return new Error(`no volume plugin matched: ${type} volumes are not supported; ${instead}`);
}

export function createVolumeManager(
  paths: KubeletPaths,
  sources: VolumeSources,
  events: Pick<KubeletEvents, 'pod'>,
  node: OwnNode,
  plugins: readonly VolumePlugin[] = volumePlugins,
  metrics: VolumeMetrics = new VolumeMetrics(),
): VolumeManager {
  /** The volumes that have a `measure`, by the pod's uid and their name in the pod. */
  const measurable = new Map<string, Map<string, { claim: VolumeUsage['claim']; mounted: MountedVolume }>>();
  /** The uids of the pods whose volumes have all been set up once. */
  const mountedPods = new Set<string>();

  async function setUpOne(
    pod: Pod,
    volume: Volume,
    facts: DownwardFacts,
    signal?: AbortSignal,
  ): Promise<MountedVolume> {
    let { name } = volume;
    try {
      const { claim, persistent } = (await claimedVolume(pod, volume, sources)) ?? {};
      name = persistent?.metadata.name ?? name;
      const plugin = plugins.find((candidate) => candidate.handles(volume, persistent));
      if (plugin === undefined) throw unsupportedSource(volume, persistent);
      const directory = volumeDirectory(paths, uidOf(pod), plugin.name, name);
      const warn = (reason: string, message: string): void => events.pod(pod, 'Warning', reason, message);
      if (claim && persistent && !mountedPods.has(uidOf(pod)))
        await checkFirstMount(node, pod, { claim, persistent }, warn);
      const request = { pod, volume, claim, persistent, directory, sources, facts, paths, warn, signal };
      const mounted = await metrics.mount(plugin.name, uidOf(pod), volume.name, () => plugin.setUp(request));
      await checkResponding(request, mounted);
      if (mounted.measure !== undefined) {
        const reference = claim && { name: claim.metadata.name ?? '', namespace: claim.metadata.namespace ?? '' };
        const own = measurable.get(uidOf(pod)) ?? new Map();
        measurable.set(uidOf(pod), own.set(volume.name, { claim: reference, mounted }));
      }
      const mountOptions = mountOptionsOf(persistent);
      const group = groupOf(persistent);
      // The runtime would bind it writable again.
      return { ...mounted, group, mountOptions, readOnly: mounted.readOnly || mountOptions.includes('ro') };
    } catch (error) {
      if (error instanceof VolumePending || error instanceof VolumeError) throw error;
      const message = `MountVolume.SetUp failed for volume ${JSON.stringify(name)} : ${errorMessage(error)}`;
      throw new VolumeError(message, { cause: error });
    }
  }

  return {
    async setUp(pod, facts, signal) {
      const volumes = pod.spec?.volumes ?? [];
      const results = await Promise.allSettled(volumes.map((volume) => setUpOne(pod, volume, facts, signal)));
      const mounted = new Map<string, MountedVolume>();
      const missing = new Map<string, Error>();
      results.forEach((result, index) => {
        const name = volumes[index]?.name ?? '';
        if (result.status === 'fulfilled') mounted.set(name, result.value);
        else missing.set(name, result.reason);
      });
      const failed = [...missing.values()].find((problem) => problem instanceof VolumeError);
      if (failed !== undefined) throw failed;
      const [waiting] = missing.values();
      if (waiting !== undefined) throw new VolumePending(waiting.message, [...missing.keys()]);
      mountedPods.add(uidOf(pod));
      return mounted;
    },
    async usage() {
      const measured = [...measurable].flatMap(([podUid, volumes]) =>
        [...volumes].map(async ([volume, { claim, mounted }]) => [
          { podUid, volume, claim, ...(await measureVolume(mounted)) },
        ]),
      );
      const all = await Promise.allSettled([...measured, ...plugins.map((plugin) => plugin.usage?.() ?? [])]);
      // A volume that was just removed, or whose server is down, has no figures.
      return all.flatMap((result) => (result.status === 'fulfilled' ? result.value : []));
    },
    async tearDown(uid) {
      measurable.delete(uid);
      metrics.removePod(uid);
      mountedPods.delete(uid);
      // First: they keep the volumes busy.
      await unmountBelow(subPathsDirectory(paths, uid));
      await removeTree(subPathsDirectory(paths, uid));
      const root = volumesDirectory(paths, uid);
      const failures: unknown[] = [];
      for (const kind of await namesIn(root)) {
        const plugin = plugins.find((candidate) => candidate.name.replaceAll('/', '~') === kind);
        // A volume that is stuck must not keep the others, such as an emptyDir that fills the disk.
        try {
          const earlierFailures = failures.length;
          for (const name of await namesIn(join(root, kind)))
            if (plugin !== undefined)
              await metrics
                .unmount(plugin.name, () => plugin.tearDown(join(root, kind, name)))
                .catch((error: unknown) => failures.push(error));
          if (failures.length === earlierFailures) await removeTree(join(root, kind));
        } catch (error) {
          failures.push(error);
        }
      }
      if (failures.length > 0) throw failures[0];
    },
  };
}
