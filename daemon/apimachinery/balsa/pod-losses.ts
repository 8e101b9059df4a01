// What is lost with a pod. balsactl says it before a drain, and a server before it removes a node.
import { isPodActive } from '../conditions.ts';
import { controllerOf } from '../owner-reference.ts';
import type { Pod, PodSpec } from '../types/core-v1.ts';
import { holdsData, writtenVolumesOf } from '../written-volumes.ts';

/** Something that does not come back after a drain or a node's removal, and the flag that accepts that. */
export interface DepartureLoss {
  readonly text: string;
  /** Empty if the loss is only named, as that of a generic ephemeral volume, which kubectl does not refuse either. */
  readonly flag: string;
}

/** Pods that would only come back to the node, or that the node runs on its own account. A drain leaves them. */
export function staysWithNode({ metadata }: Pod): boolean {
  const isMirror = metadata.annotations?.['kubernetes.io/config.mirror'] !== undefined;
  return isMirror || (metadata.ownerReferences ?? []).some(({ kind }) => kind === 'DaemonSet');
}

/** Names the volumes that last only as long as their pod. Returns an empty string if there are none. */
export function temporaryVolumesOf(spec: PodSpec | undefined): string {
  const volumes = (spec?.volumes ?? []).filter(({ emptyDir, ephemeral }) => emptyDir ?? ephemeral);
  return volumes.map(({ name, emptyDir }) => `${emptyDir ? 'emptyDir' : 'ephemeral'} volume ${name}`).join(', ');
}

const nameOf = ({ metadata }: Pod): string => `pod ${metadata.namespace}/${metadata.name}`;

/** Returns what an eviction takes, with the flags that `kubectl drain` demands. A pod that has ended or is stopping loses nothing. */
export function drainLosses(pods: readonly Pod[]): DepartureLoss[] {
  const losses: DepartureLoss[] = [];
  for (const pod of pods.filter(isPodActive)) {
    if (controllerOf(pod) === undefined)
      losses.push({ text: `${nameOf(pod)} has no controller, so nothing creates it again`, flag: '--force' });

    const volumes = temporaryVolumesOf(pod.spec);
    const flag = pod.spec.volumes?.some(({ emptyDir }) => emptyDir) ? '--delete-emptydir-data' : '';
    if (volumes !== '') losses.push({ text: `${nameOf(pod)} loses the files in its ${volumes}`, flag });
  }
  return losses;
}

/** Names the files on a node's disk that its pods would not find on another node. */
export const hostPathLosses = (pods: readonly Pod[]): DepartureLoss[] =>
  pods.filter(isPodActive).flatMap((pod) => {
    const paths = writtenVolumesOf(pod.spec)
      .filter(holdsData)
      .flatMap(({ hostPath }) => hostPath?.path ?? []);
    const text = `${nameOf(pod)} goes without the files in its hostPath ${paths.join(', ')}, which stay on this node`;
    return paths.length === 0 ? [] : [{ text, flag: '--yes' }];
  });
