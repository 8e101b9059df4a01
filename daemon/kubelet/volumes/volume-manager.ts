import { join } from 'node:path';
import type { Pod, Volume } from '../../apimachinery/types/core-v1.ts';
import { errorMessage } from '../../lib/errors.ts';
import type { DownwardFacts } from '../container/downward.ts';
import { uidOf } from '../container/labels.ts';
import { namesIn, removeTree } from '../files.ts';
import { unmountBelow } from '../mount-table.ts';
import { type KubeletPaths, subPathsDirectory, volumeDirectory, volumesDirectory } from '../paths.ts';
import { configMap, downwardApi, projected, secret } from './api-volumes.ts';
import { claimedVolume } from './claimed-volume.ts';
import { emptyDir } from './empty-dir.ts';
import { hostPath } from './host-path.ts';
import { localVolume } from './local-volume.ts';
import { nfs } from './nfs.ts';
import {
  type MountedVolume,
  VolumeError,
  VolumePending,
  type VolumePlugin,
  type VolumeSources,
  type VolumeUsage,
} from './plugin.ts';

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

export function createVolumeManager(
  paths: KubeletPaths,
  sources: VolumeSources,
  plugins: readonly VolumePlugin[] = volumePlugins,
): VolumeManager {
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
      if (plugin === undefined) throw new Error('no volume plugin matched');
      const directory = volumeDirectory(paths, uidOf(pod), plugin.name, name);
      return await plugin.setUp({ pod, volume, claim, persistent, directory, sources, facts, paths, signal });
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
      return mounted;
    },
    usage: async () => (await Promise.all(plugins.map((plugin) => plugin.usage?.() ?? []))).flat(),
    async tearDown(uid) {
      // First: they keep the volumes busy.
      await unmountBelow(subPathsDirectory(paths, uid));
      await removeTree(subPathsDirectory(paths, uid));
      const root = volumesDirectory(paths, uid);
      const failures: unknown[] = [];
      for (const kind of await namesIn(root)) {
        const plugin = plugins.find((candidate) => candidate.name.replaceAll('/', '~') === kind);
        // A volume that is stuck must not keep the others, such as an emptyDir that fills the disk.
        try {
          for (const name of await namesIn(join(root, kind))) await plugin?.tearDown(join(root, kind, name));
          await removeTree(join(root, kind));
        } catch (error) {
          failures.push(error);
        }
      }
      if (failures.length > 0) throw failures[0];
    },
  };
}
