// What is lost with a pod. balsactl says it before a drain, and a server before it removes a node.
import { isPodActive } from '../conditions.ts';
import { controllerOf } from '../owner-reference.ts';
import type { Pod, PodSpec } from '../types/core-v1.ts';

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

/** Returns a sentence for each pod that would not come back after its eviction, and for each that would lose files. */
export function evictionLosses(pods: readonly Pod[]): string[] {
  const losses: string[] = [];
  for (const pod of pods) {
    const name = `pod ${pod.metadata.namespace}/${pod.metadata.name}`;
    if (controllerOf(pod) === undefined) losses.push(`${name} has no controller, so nothing creates it again`);

    const volumes = temporaryVolumesOf(pod.spec);
    if (volumes !== '' && isPodActive(pod)) losses.push(`${name} loses the files in its ${volumes}`);
  }
  return losses;
}
