import { hasStarted } from '../../apimachinery/claim-users.ts';
import { keyOf } from '../../apimachinery/object-key.ts';
import type { Node, PersistentVolume, Pod } from '../../apimachinery/types/core-v1.ts';
import { isolatedFiles, NotRespondingError } from '../../lib/isolated-files/isolated-files.ts';
import { nodeMatchesVolume } from '../../volumes/directories/rules/node-match.ts';
import { localPathOf } from '../../volumes/directories/rules/volume.ts';
import type { ClaimedVolume } from './claimed-volume.ts';
import { type MountedVolume, VolumeError, type VolumeRequest } from './plugin.ts';

export interface OwnNode {
  readonly name: string;
  /** Undefined until the node has registered. */
  read(fresh: boolean): Promise<Node | undefined>;
}

async function isReachable(own: OwnNode, volume: PersistentVolume): Promise<boolean> {
  if (volume.spec.nodeAffinity === undefined || localPathOf(volume)?.node === own.name) return true;
  const matches = (node: Node | undefined): boolean => node !== undefined && nodeMatchesVolume(node, volume);
  return matches(await own.read(false)) || matches(await own.read(true));
}

/** Throws if a container mounts a block volume, or takes a file system as a device. A pod that has started keeps its volume. */
export function checkVolumeMode(pod: Pod, volumeName: string, persistent: PersistentVolume): void {
  const { volumeMode = 'Filesystem' } = persistent.spec;
  const wrongField = volumeMode === 'Block' ? 'volumeMounts' : 'volumeDevices';
  const { containers = [], initContainers = [] } = pod.spec;
  const isMismatched = [...initContainers, ...containers].some((container) =>
    container[wrongField]?.some(({ name }) => name === volumeName),
  );
  if (isMismatched && !hasStarted(pod))
    throw new Error(`volume ${volumeName} has volumeMode ${volumeMode}, but is specified in ${wrongField}`);
}

/** Rejects if a pod may not begin to use a claim on this node. A pod that has started keeps the data that it works on. */
export async function checkFirstMount(
  own: OwnNode,
  pod: Pod,
  { claim, persistent }: ClaimedVolume,
  warn: VolumeRequest['warn'],
): Promise<void> {
  if (hasStarted(pod)) {
    const local = localPathOf(persistent);
    if (local === undefined || (await isReachable(own, persistent))) return;
    const message = `The volume "${local.volume}" is on node ${local.node}, and this pod writes to a separate directory on ${own.name}: see balsactl volume list`;
    return warn('VolumeSplit', message);
  }
  // The claim's protection finalizer may have been removed before this pod was bound.
  if (claim.metadata.deletionTimestamp !== undefined)
    throw new Error(`error processing PVC ${keyOf(claim)}: PVC is being deleted`);
  if (!(await isReachable(own, persistent)))
    throw new VolumeError(
      `MountVolume.NodeAffinity check failed for volume "${keyOf(persistent)}" : no matching NodeSelectorTerms`,
    );
}

/** Rejects if a volume's file system hangs. Each attempt to start a container on it would cost the runtime a thread. */
export async function checkResponding(
  { volume, persistent, signal }: VolumeRequest,
  { path }: MountedVolume,
): Promise<void> {
  if ((persistent ?? volume.hostPath ?? volume.nfs ?? volume.csi) === undefined) return;
  await isolatedFiles(path, { signal })
    .stat(path)
    .catch((error: unknown) => {
      // Any other error is an answer: the runtime makes a missing path, and reports one that it cannot use.
      if (error instanceof NotRespondingError || signal?.aborted) throw error;
    });
}
