import { type Container, ContainerState } from '../../../../../proto/generated/cri/runtime/v1/api.ts';
import { claimNameOf } from '../../../../apimachinery/attached-volume.ts';
import type { Pod } from '../../../../apimachinery/types/core-v1.ts';
import { pods } from '../../../../apimachinery/types/resources.ts';
import { labels } from '../../../../host/container-labels.ts';
import { isBelow } from '../../../../host/mount-table.ts';
import { isRuntimeError } from '../../../../host/runtime-error.ts';
import { isAbsent } from '../../../directories/node/is-absent.ts';
import { type LocalPath, parseDirectoryName } from '../../../directories/rules/volume.ts';
import type { JobHost } from '../../../operations/node/job.ts';

/** A pod that has the volume, and a container that runs. */
export interface VolumeUser {
  readonly uid: string;
  /** The pod. It has only a name if the API no longer has the object. */
  readonly pod: Pod;
  readonly containers: readonly Container[];
  readonly mayWrite: boolean;
}

export const runningContainers = ({ kubelet }: JobHost, uid?: string): Promise<readonly Container[]> =>
  kubelet.runtime.listContainers({
    state: { state: ContainerState.CONTAINER_RUNNING },
    ...(uid && { labelSelector: { [labels.podUid]: uid } }),
  });

/** A kubelet that has just started may have no worker for the pod yet. */
async function podOf({ kubelet, workers }: JobHost, uid: string, container: Container): Promise<Pod> {
  const [name = '', namespace = ''] = [container.labels[labels.podName], container.labels[labels.podNamespace]];
  const pod =
    workers.get(uid)?.state.pod ??
    (await kubelet.client.get(pods, { name, namespace }).catch((error: unknown) => {
      if (!isAbsent(error)) throw error;
    }));
  return pod?.metadata.uid === uid ? pod : { metadata: { name, namespace, uid }, spec: { containers: [] } };
}

/** The names that the pod has for the volume. Undefined while the kubelet has not set up the pod's volumes. */
function mountedNames({ workers }: JobHost, uid: string, { path: directory }: LocalPath): string[] | undefined {
  const volumes = workers.get(uid)?.state.volumes;
  return volumes && [...volumes].flatMap(([name, { path, source = path }]) => (isBelow(source, directory) ? name : []));
}

function claimedNames({ metadata, spec }: Pod, { path }: LocalPath): string[] {
  const claim = parseDirectoryName(path)?.claim;
  if (claim?.namespace !== metadata.namespace) return [];
  return (spec.volumes ?? [])
    .filter((one) => claimNameOf(metadata.name ?? '', one) === claim?.name)
    .map(({ name }) => name);
}

async function hasMount({ kubelet }: JobHost, containers: readonly Container[], { volume }: LocalPath) {
  for (const { id } of containers) {
    const status = await kubelet.runtime.containerStatus(id).catch((error: unknown) => {
      if (!isRuntimeError(error, 'NotFound')) throw error;
    });
    if (status?.mounts.some(({ hostPath }) => hostPath.includes(volume))) return true;
  }
  return false;
}

function isWritten({ spec }: Pod, name: string): boolean {
  if (spec.volumes?.find((volume) => volume.name === name)?.persistentVolumeClaim?.readOnly) return false;
  return [...spec.containers, ...(spec.initContainers ?? []), ...(spec.ephemeralContainers ?? [])].some(
    ({ volumeMounts }) => volumeMounts?.some((mount) => mount.name === name && !mount.readOnly),
  );
}

/** The volume's users now, sorted by UID. */
export async function usersOf(host: JobHost, source: LocalPath): Promise<VolumeUser[]> {
  const running = await runningContainers(host);
  const users: VolumeUser[] = [];
  for (const uid of new Set(running.flatMap((container) => container.labels[labels.podUid] ?? []).sort())) {
    const containers = running.filter((container) => container.labels[labels.podUid] === uid);
    const pod = await podOf(host, uid, containers[0] as Container);
    const mounted = mountedNames(host, uid, source);
    const names = mounted ?? claimedNames(pod, source);
    if (names.length > 0) users.push({ uid, pod, containers, mayWrite: names.some((name) => isWritten(pod, name)) });
    else if (mounted === undefined && (await hasMount(host, containers, source)))
      users.push({ uid, pod, containers, mayWrite: true });
  }
  return users;
}
