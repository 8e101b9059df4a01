import { createHash } from 'node:crypto';
import { claimNameOf } from '../../apimachinery/attached-volume.ts';
import type { Pod, SecurityContext } from '../../apimachinery/types/core-v1.ts';

const categories = 1024;

/** Two different categories in rising order, as runtimes choose them. */
export function levelOfNamespace(namespace: string): string {
  const hash = createHash('sha256').update(namespace).digest();
  const first = hash.readUInt32BE(0) % categories;
  const second = (first + 1 + (hash.readUInt32BE(4) % (categories - 1))) % categories;
  return `s0:c${Math.min(first, second)},c${Math.max(first, second)}`;
}

/**
 * The runtime gives a pod a random SELinux level, and relabels its volumes to that. A second pod would so take a claim
 * away from the first, as in a rolling update. Pods with claims therefore share their namespace's level, unless they set one.
 */
export function withNamespaceLevel(pod: Pod): Pod {
  const { metadata, spec } = pod;
  if (!spec.volumes?.some((volume) => claimNameOf(metadata.name ?? '', volume) !== undefined)) return pod;

  const level = spec.securityContext?.seLinuxOptions?.level || levelOfNamespace(metadata.namespace ?? '');
  const seLinuxOptions = { ...spec.securityContext?.seLinuxOptions, level };
  return { ...pod, spec: { ...spec, securityContext: { ...spec.securityContext, seLinuxOptions } } };
}

/** A container's options replace its pod's. Without a level, the runtime would choose a new one and relabel the pod's volumes. */
export function containerSeLinuxOptions(pod: Pod, { seLinuxOptions }: SecurityContext) {
  if (seLinuxOptions === undefined) return undefined;

  const level = seLinuxOptions.level || (pod.spec.securityContext?.seLinuxOptions?.level ?? '');
  return { user: '', role: '', type: '', ...seLinuxOptions, level };
}
