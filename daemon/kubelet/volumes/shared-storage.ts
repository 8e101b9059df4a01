// A node that starts from its checkpoint cannot know whether a pod was replaced on another node meanwhile. If that node
// can mount the pod's volume too, starting the pod here would give the volume a second writer. Kubernetes starts no pod
// without its API, so such a pod waits for a server. A pod that still runs is never held back: as in Kubernetes, its
// crashed containers restart whether or not a server answers.
import { fastFailoverChoiceOf } from '../../apimachinery/balsa/fast-failover-annotation.ts';
import { controllerOf } from '../../apimachinery/owner-reference.ts';
import type { PersistentVolume, Pod, Volume } from '../../apimachinery/types/core-v1.ts';
import { writtenVolumesOf } from '../../apimachinery/written-volumes.ts';
import { mountOf } from '../../host/mount-table.ts';
import { isExportedOverNfs } from '../../host/nfs-exports.ts';
import { ifMissing } from '../../lib/errors.ts';
import { isolatedFiles } from '../../lib/isolated-files/isolated-files.ts';
import { directoryOf } from '../../local-path/rules/volume.ts';
import { isStatic } from '../static-pods/static-mark.ts';

const sharedFileSystems =
  /^(nfs4?|cifs|smb3|ceph|9p|virtiofs|vboxsf|gfs2|ocfs2|lustre|beegfs|gpfs|fuse\.(glusterfs|ceph-fuse|sshfs|juicefs|mfs|seaweedfs|rclone|s3fs))$/;

export interface HostDirectory {
  readonly fileSystem: string | undefined;
  /** Whether this host's NFS server exports it. */
  readonly isExported: boolean;
}

async function examineDirectory(path: string): Promise<HostDirectory> {
  const real = await isolatedFiles(path).realpath(path).catch(ifMissing(path));
  return { fileSystem: (await mountOf(real))?.type, isExported: await isExportedOverNfs(real) };
}

/** Why other nodes can mount the volume. Undefined if only this node can. */
async function whyShared(
  volume: Volume,
  persistent: PersistentVolume | undefined,
  examine: typeof examineDirectory,
): Promise<string | undefined> {
  if ((persistent?.spec ?? volume).nfs !== undefined) return 'it is on nfs';

  const directory = persistent === undefined ? volume.hostPath?.path : directoryOf(persistent);
  if (directory === undefined) return persistent && 'it is not a directory of this node';

  // Node affinity is no protection on a share: a restore gives a local-path volume to another node, at the same path.
  const { fileSystem = '', isExported } = await examine(directory);
  if (sharedFileSystems.test(fileSystem)) return `it is on ${fileSystem}`;

  const mayMove = persistent !== undefined && persistent.spec.nodeAffinity === undefined;
  return isExported && mayMove ? 'this host exports it' : undefined;
}

/**
 * Rejects if a pod of the checkpoint would write to a volume that its replacement may be using on another node. The
 * claim's access mode is no evidence: an only replica often has a ReadWriteMany claim just because its storage is NFS.
 */
export async function requireNoOtherWriter(
  pod: Pod,
  volume: Volume,
  persistent: PersistentVolume | undefined,
  examine = examineDirectory,
): Promise<void> {
  const isNeverMoved = isStatic(pod) || controllerOf(pod)?.kind === 'DaemonSet';
  const isWritten = writtenVolumesOf(pod.spec).some(({ name }) => name === volume.name);
  if (isNeverMoved || !isWritten || fastFailoverChoiceOf(pod) === true) return;

  const shared = await whyShared(volume, persistent, examine);
  if (shared !== undefined)
    throw new Error(
      `other nodes can mount the volume ${volume.name} (${shared}), so the pod waits until a server confirms that it was not moved`,
    );
}
