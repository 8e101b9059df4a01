import { resolveSubPath } from '../container/sub-path.ts';
import type { KubeletHost } from '../host.ts';
import type { ContainerRuntime } from '../runtime.ts';

const nothing = async (): Promise<void> => {};

/** A machine for a runtime that runs nothing: no cgroup is written and nothing is mounted, so it needs no root. */
export function hollowHost(runtime: ContainerRuntime): KubeletHost {
  return {
    runtimeSocket: '',
    connectRuntime: () => runtime,
    cgroups: { systemd: false, cgroup2: false, set: nothing, removePod: nothing },
    bindSubPath: resolveSubPath,
    shareMounts: nothing,
    mountMemory: nothing,
  };
}
