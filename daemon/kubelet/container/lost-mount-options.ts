import type { Container, Pod } from '../../apimachinery/types/core-v1.ts';
import { mountOptionsSeenBy } from '../../host/mount-table.ts';
import type { KubeletContext } from '../context.ts';
import type { MountedVolume } from '../volumes/plugin.ts';
import { findContainerCgroup, findPodCgroup, processOf } from './cgroup-usage.ts';
import { uidOf } from './labels.ts';

/** The mount options that runc clears when it binds a volume into a container: always since 1.2, and before that for a read-only mount. */
const restrictions = ['noexec', 'nosuid', 'nodev', 'nosymfollow'];

/** Warns of the `mountOptions` of PersistentVolumes that a container which has just started does not have. CRI cannot ask for them. */
export async function reportLostMountOptions(
  { cgroups, events }: KubeletContext,
  { pod, container, volumes }: { pod: Pod; container: Container; volumes: ReadonlyMap<string, MountedVolume> },
  containerId: string,
): Promise<void> {
  for (const { name, mountPath } of container.volumeMounts ?? []) {
    const wanted = restrictions.filter((option) => volumes.get(name)?.mountOptions?.includes(option));
    if (wanted.length === 0) continue;
    const podCgroup = await findPodCgroup(uidOf(pod), cgroups);
    const cgroup = podCgroup && (await findContainerCgroup(podCgroup, containerId, cgroups));
    const pid = cgroup && (await processOf(cgroup, cgroups));
    const actual = pid ? await mountOptionsSeenBy(pid, mountPath) : undefined;
    const lost = wanted.filter((option) => actual?.includes(option) === false);
    const message = `The container runtime removed the mount options ${lost.join(',')} of volume "${name}"`;
    if (lost.length > 0) events.container(pod, container, 'Warning', 'UnsupportedMountOption', message);
  }
}
