import { existsSync, writeFileSync } from 'node:fs';
import { mkdir, readdir, rmdir, writeFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import type { Pod } from '../../apimachinery/types/core-v1.ts';
import type { CgroupHost } from '../../host/cgroup-names.ts';
import {
  cgroupMount,
  cgroupName,
  podCgroupName,
  podCgroupPaths,
  qosTiers,
  slicePath,
  tierName,
} from '../../host/cgroup-names.ts';
import { ifMissing } from '../../lib/errors.ts';
import { pollUntil } from '../../lib/retry.ts';
import { stopContainersAfterDaemon } from '../../lib/systemd/shutdown-order.ts';
import { removeSlices, setSlice } from '../../lib/systemd/slice.ts';
import { cgroupFacts, podControllers } from '../node/host-probes.ts';
import { type CgroupResources, cgroup1Settings, cgroup2Settings, sliceProperties } from './cgroup-settings.ts';
import { uidOf } from './labels.ts';
import { qosClass } from './qos.ts';
import { type NodeResources, podCgroupResources } from './resources.ts';
import { hasSwapController } from './swap.ts';

/** The cgroups of pods and of their QoS classes. */
export interface Cgroups extends CgroupHost {
  /** The most processes in each pod. Absent or 0 means unlimited. */
  readonly podPidsLimit?: number;
  /** A value that the kernel refuses is passed over, unless `strict` is set. */
  set(name: readonly string[], resources: CgroupResources, options?: { strict: boolean }): Promise<void>;
  removePod(uid: string): Promise<void>;
  /** Keeps a shutdown of the host from ending containers before balsad has stopped. */
  readonly orderShutdown?: (runtimeName: string) => Promise<void>;
  /** To be asked once a pod's cgroup exists. Absent: no. */
  readonly hasSwapController?: () => boolean;
}

export function linuxCgroups(host: CgroupHost): Cgroups {
  let hasSwap: boolean | undefined;
  return {
    ...host,
    set: (name, resources, options) => setCgroup(name, resources, host, options?.strict ?? false),
    removePod: (uid) => removePodCgroup(uid, host),
    ...(host.systemd && { orderShutdown: stopContainersAfterDaemon }),
    hasSwapController() {
      hasSwap ??= hasSwapController(cgroupMount, host.cgroup2);
      return hasSwap;
    },
  };
}

/** The cgroup that all containers of a pod are below, in the form the runtime's cgroup driver takes. */
export function podCgroupParent(pod: Pod, systemd: boolean): string {
  return cgroupName(podCgroupName(qosClass(pod), uidOf(pod)), systemd);
}

async function ignoring(codes: readonly string[], action: Promise<unknown>): Promise<void> {
  try {
    await action;
  } catch (error) {
    if (!codes.includes((error as NodeJS.ErrnoException).code ?? '')) throw error;
  }
}

async function hierarchies(cgroup2: boolean): Promise<string[]> {
  return cgroup2 ? [cgroupMount] : (await readdir(cgroupMount)).map((controller) => join(cgroupMount, controller));
}

/** Level by level: Node's recursive mkdir never ends on a file system that answers ENOENT to every try. */
async function makeCgroup(root: string, path: string, cgroup2: boolean): Promise<void> {
  // One controller that the kernel has disabled fails the whole write. The host checks report it.
  const available = cgroup2 ? cgroupFacts().controllers : new Set();
  const enable = podControllers.filter((name) => available.has(name)).map((name) => `+${name}`);
  let at = root;
  for (const part of path.split('/').filter((one) => one !== '')) {
    // In cgroup v2, a cgroup has only the controllers that its parent enables. EBUSY: a process is in the parent, as in
    // a container without systemd.
    if (cgroup2)
      await ignoring(['ENOENT', 'EROFS', 'EBUSY'], writeFile(join(at, 'cgroup.subtree_control'), enable.join(' ')));
    at = join(at, part);
    if (!existsSync(at)) await ignoring(['EEXIST', 'ENOENT', 'EROFS', 'EPERM'], mkdir(at));
  }
}

/** Makes a cgroup below each of the roots that its settings are in, and writes them. */
async function writeCgroup(path: string, resources: CgroupResources, cgroup2: boolean, strict: boolean): Promise<void> {
  const settings = cgroup2 ? cgroup2Settings : cgroup1Settings;
  const roots = [...new Set(settings.map(({ controller }) => `${cgroupMount}/${controller}`))];
  // A limit on a cgroup with processes may wait for memory to be reclaimed. A new cgroup takes it at once, without the thread pool.
  const isNew = !roots.some((root) => existsSync(root + path));
  const write = async (file: string, text: string): Promise<void> => (isNew ? writeFileSync : writeFile)(file, text);
  await Promise.all(roots.map((root) => makeCgroup(root, path, cgroup2)));
  for (const { controller, file, value } of settings) {
    const text = value(resources);
    if (text === undefined) continue;
    const written = write(join(cgroupMount, controller, path, file), text);
    // EINVAL, EBUSY: less than what its containers have or use now.
    await ignoring(strict ? [] : ['ENOENT', 'EROFS', 'EACCES', 'EINVAL', 'EBUSY'], written);
  }
}

async function setCgroup(
  name: readonly string[],
  resources: CgroupResources,
  host: CgroupHost,
  strict: boolean,
): Promise<void> {
  const path = cgroupName(name, host.systemd);
  if (host.systemd) await setSlice(path, sliceProperties(resources));
  else await writeCgroup(path, resources, host.cgroup2, strict);
}

/** Gives a pod's cgroup its share of the CPU and its limits: what is set for the pod as a whole, or the sum of its containers. */
export const ensurePodCgroup = (pod: Pod, cgroups: Cgroups, node: NodeResources): Promise<void> =>
  cgroups.set(podCgroupName(qosClass(pod), uidOf(pod)), {
    ...podCgroupResources(pod, node),
    pidsLimit: BigInt(cgroups.podPidsLimit ?? 0),
  });

/** Takes a cgroup and those below it away. False: a process is still in it. */
async function removeTree(directory: string): Promise<boolean> {
  let children: string[];
  try {
    const entries = await readdir(directory, { withFileTypes: true });
    children = entries.filter((entry) => entry.isDirectory()).map((entry) => entry.name);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return true;
    throw error;
  }
  let all = true;
  for (const child of children) if (!(await removeTree(join(directory, child)))) all = false;
  try {
    await rmdir(directory);
    return all;
  } catch (error) {
    const { code = '' } = error as NodeJS.ErrnoException;
    if (['ENOENT', 'EROFS'].includes(code)) return true;
    if (['EBUSY', 'ENOTEMPTY'].includes(code)) return false;
    throw error;
  }
}

/** A process that was killed leaves its cgroup a moment later. */
const removeTries = 40;
const removePauseMs = 50;

/**
 * Takes a pod's cgroup away in every hierarchy; there may be none left. Looks in the tiers of all QoS classes, because of a
 * pod that the API no longer knows only the uid is left.
 */
export async function removePodCgroup(uid: string, host: CgroupHost): Promise<void> {
  const paths = podCgroupPaths(uid, host);
  if (host.systemd) await removeSlices(paths.map((path) => basename(path)));
  const directories = (await hierarchies(host.cgroup2)).flatMap((root) => paths.map((path) => join(root, path)));
  let left = directories;
  const removeLeft = async (): Promise<boolean> => {
    const removed = await Promise.all(left.map(removeTree));
    left = left.filter((_, index) => removed[index] !== true);
    return left.length === 0;
  };
  await pollUntil(removeLeft, { intervalMs: removePauseMs, maxAttempts: removeTries });
}

/** Takes the cgroups of the QoS classes away where no pod is left in them: another node may use them on this host. */
export async function removeTiers(host: CgroupHost): Promise<void> {
  const roots = await hierarchies(host.cgroup2);
  for (const qos of qosTiers.toReversed()) {
    const name = cgroupName(tierName(qos), host.systemd);
    const directories = roots.map((root) => join(root, host.systemd ? slicePath(name) : name));
    if (host.systemd && (await Promise.all(directories.map(hasChildren))).includes(true)) continue;
    if (host.systemd) await removeSlices([name]);
    for (const directory of directories) await ignoring(['ENOENT', 'EBUSY', 'ENOTEMPTY', 'EROFS'], rmdir(directory));
  }
}

const hasChildren = async (directory: string): Promise<boolean> =>
  (await readdir(directory, { withFileTypes: true }).catch(ifMissing([]))).some((entry) => entry.isDirectory());
