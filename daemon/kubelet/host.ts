import { shareMounts } from '../host/mount-table.ts';
import { type Logind, systemLogind } from '../lib/systemd/logind.ts';
import { type Cgroups, linuxCgroups } from './container/cgroups.ts';
import { pinSubPath } from './container/sub-path.ts';
import type { KubeletMetrics } from './kubelet-metrics.ts';
import type { KubeletPaths } from './paths.ts';
import { cgroupHost } from './runtime/containerd/config.ts';
import { connectRuntime } from './runtime/cri.ts';
import type { CgroupDriver, ContainerRuntime } from './runtime/runtime.ts';
import { mountMemory } from './volumes/in-memory.ts';
import { localVolume } from './volumes/local-volume.ts';
import type { VolumePlugin } from './volumes/plugin.ts';

/** The things that a kubelet needs of its machine in order to run a pod: a container runtime, cgroups and mounts. */
export interface KubeletHost {
  readonly runtimeSocket: string;
  /** Used only if the runtime says that it is Docker. */
  readonly dockerSocket?: string | undefined;
  connectRuntime(onCall: KubeletMetrics['runtimeCalled']): ContainerRuntime;
  /** `driver`: the runtime's; if that is unknown, the one that suits the host. */
  cgroups(driver: CgroupDriver | undefined): Cgroups;
  readonly logind: Logind;
  /** Makes a volume's `subPath` available to the runtime, at `target` if it mounts it. Returns the path to hand over. */
  readonly bindSubPath: (volume: string, subPath: string, target: string) => Promise<string>;
  /** Lets what CSI drivers mount below `directory` reach other pods. */
  readonly shareMounts: (directory: string) => Promise<void>;
  readonly mountMemory: (paths: KubeletPaths) => Promise<void>;
  readonly localVolume: VolumePlugin;
}

/** This machine, with the CRI v1 runtime at `runtimeEndpoint` (`unix:///path`). */
export function linuxHost(runtimeEndpoint: string, dockerSocket?: string): KubeletHost {
  return {
    runtimeSocket: runtimeEndpoint.replace(/^unix:\/\//, ''),
    dockerSocket,
    connectRuntime: (onCall) => connectRuntime(runtimeEndpoint, onCall),
    cgroups: (driver) => linuxCgroups(cgroupHost(driver)),
    logind: systemLogind,
    async bindSubPath(volume, subPath, target) {
      await pinSubPath(volume, subPath, target);
      return target;
    },
    shareMounts,
    mountMemory,
    localVolume,
  };
}
