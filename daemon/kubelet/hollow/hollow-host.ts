import { resolveSubPath } from '../container/sub-path.ts';
import type { KubeletHost } from '../host.ts';
import type { ContainerRuntime } from '../runtime/runtime.ts';
import { unmountedLocalVolume } from '../volumes/local-volume.ts';

const nothing = async (): Promise<void> => {};

/** A machine for a runtime that runs nothing: no cgroup is written and nothing is mounted, so it needs no root. */
export function hollowHost(runtime: ContainerRuntime): KubeletHost {
  return {
    runtimeSocket: '',
    connectRuntime: () => runtime,
    cgroups: (driver) => ({ systemd: driver === 'systemd', cgroup2: false, set: nothing, removePod: nothing }),
    logind: { watch: () => Promise.reject(new Error('a hollow host has no logind')) },
    bindSubPath: resolveSubPath,
    shareMounts: nothing,
    mountMemory: nothing,
    localVolume: unmountedLocalVolume,
  };
}
