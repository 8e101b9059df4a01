import { claimNameOf } from './attached-volume.ts';
import type { Pod } from './types/core-v1.ts';

export const claimsOf = ({ metadata, spec }: Pod): string[] =>
  (spec.volumes ?? []).flatMap((volume) => claimNameOf(metadata.name ?? '', volume) ?? []);

/** The pod has a node, and has not finished. */
export const isActive = ({ spec, status }: Pod): boolean =>
  Boolean(spec.nodeName) && !['Succeeded', 'Failed'].includes(status?.phase ?? '');

/** Returns the pods of a claim's namespace that have a node, have not finished, and name the claim. */
export const podsUsing = (pods: readonly Pod[], claim: string): Pod[] =>
  pods.filter((pod) => isActive(pod) && claimsOf(pod).includes(claim));

/** Why a pod is not stopped for its volume's sake without `--force`; undefined if it is. */
export function whyPodStays({ metadata }: Pod): string | undefined {
  if (metadata.deletionTimestamp !== undefined || metadata.ownerReferences?.some(({ controller }) => controller))
    return undefined;
  return `no controller would create pod ${metadata.namespace}/${metadata.name} again: delete it first, or add --force`;
}

export function hasStarted({ status }: Pod): boolean {
  const containers = [...(status?.initContainerStatuses ?? []), ...(status?.containerStatuses ?? [])];
  return status?.phase === 'Running' || containers.some((one) => one.containerID || one.lastState?.terminated);
}
