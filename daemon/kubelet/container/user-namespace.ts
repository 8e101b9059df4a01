import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { NamespaceMode, type UserNamespace } from '../../../proto/generated/cri/runtime/v1/api.ts';
import type { Pod } from '../../apimachinery/types/core-v1.ts';
import { namesIn } from '../../host/files.ts';
import { podDirectory } from '../../host/pod-directory.ts';
import { ifMissing } from '../../lib/errors.ts';
import { formatIds, hasIds, type IdMaps, isInUserNamespace, ownIdMaps } from '../../lib/id-maps.ts';
import { Mutex } from '../../lib/mutex.ts';
import { replaceFileAsync } from '../../lib/replace-file.ts';
import { type KubeletPaths, podsDirectory } from '../paths.ts';
import { uidOf } from './labels.ts';

const idsPerPod = 65_536;
/** The last block holds the invalid ID, 2^32 - 1. */
const endOfIds = 2 ** 32 - idsPerPod;
const allocating = new Mutex();

/** In upstream's place and format. The range is free again when the pod's directory is gone. */
const mappingFile = (paths: KubeletPaths, uid: string): string => join(podDirectory(paths, uid), 'userns');

async function firstIdOf(file: string): Promise<number | undefined> {
  const text = await readFile(file, 'utf8').catch((error: NodeJS.ErrnoException) =>
    error.code === 'ENOTDIR' ? undefined : ifMissing(undefined)(error),
  );
  // A damaged file must not stop other pods; its own pod gets a new range.
  const id = /"hostId":\s*(\d+)/.exec(text ?? '')?.[1];
  return id === undefined ? undefined : Number(id);
}

/**
 * The first host ID of a free block. `subordinateIds` is the text of /etc/subuid and /etc/subgid: pods get the IDs of the user
 * `kubelet` if it has any, and otherwise those that no user has. `maps`: the IDs that exist on this node.
 */
export function freeIdBlock(
  taken: ReadonlySet<number | undefined>,
  subordinateIds: string,
  maps: IdMaps = ownIdMaps(),
): number {
  const ranges = [...subordinateIds.matchAll(/^([^:#\n]+):(\d+):(\d+)$/gm)].map(([, user, first, count]) => ({
    user,
    start: Number(first),
    end: Number(first) + Number(count),
  }));
  const own = ranges.find(({ user }) => user === 'kubelet');
  const others = ranges.filter(({ user }) => user !== 'kubelet');
  const start = Math.max(1, Math.ceil((own?.start ?? 0) / idsPerPod)) * idsPerPod;
  const exists = (id: number): boolean => hasIds(maps.uid, id, idsPerPod) && hasIds(maps.gid, id, idsPerPod);
  for (let id = start; id + idsPerPod <= Math.min(own?.end ?? endOfIds, endOfIds); id += idsPerPod)
    if (exists(id) && !taken.has(id) && !others.some((range) => range.start < id + idsPerPod && id < range.end))
      return id;
  if (isInUserNamespace(maps))
    throw new Error(
      `hostUsers: false needs ${idsPerPod} free IDs, and this node runs in a user namespace with only ${formatIds(maps.uid)}: map more IDs into the node's container`,
    );
  throw new Error(
    'no host IDs are free for a user namespace: give the user "kubelet" more in /etc/subuid and /etc/subgid',
  );
}

async function allocate(paths: KubeletPaths, uid: string): Promise<number> {
  const pods = await namesIn(podsDirectory(paths));
  const taken = new Set(await Promise.all(pods.map((other) => firstIdOf(mappingFile(paths, other)))));
  const files = ['/etc/subuid', '/etc/subgid'].map((file) => readFile(file, 'utf8').catch(ifMissing('')));
  const hostId = freeIdBlock(taken, (await Promise.all(files)).join('\n'));
  const mappings = [{ hostId, containerId: 0, length: idsPerPod }];
  const text = JSON.stringify({ uidMappings: mappings, gidMappings: mappings });
  await replaceFileAsync(mappingFile(paths, uid), text, 0o644, { directoryMode: 0o750 });
  return hostId;
}

/**
 * The user namespace of a pod with `hostUsers: false`, which keeps its host IDs for life. Other pods get undefined rather than the
 * mode NODE: containerd compares a container's options with its sandbox's, and running sandboxes have none.
 */
export async function userNamespaceOf(paths: KubeletPaths, pod: Pod): Promise<UserNamespace | undefined> {
  if (pod.spec.hostUsers !== false) return undefined;
  const uid = uidOf(pod);
  const hostId = (await firstIdOf(mappingFile(paths, uid))) ?? (await allocating.run(() => allocate(paths, uid)));
  const mappings = [{ hostId, containerId: 0, length: idsPerPod }];
  return { mode: NamespaceMode.POD, uids: mappings, gids: mappings };
}
