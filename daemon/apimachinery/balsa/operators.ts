// What can be told about an application that an operator runs, or that replicates its data by itself.
import { claimsOf } from '../claim-users.ts';
import { isPodTerminal } from '../conditions.ts';
import { controllerOf } from '../owner-reference.ts';
import type { KubernetesObject } from '../resource.ts';
import type { Pod } from '../types/core-v1.ts';
import type { OwnerReference } from '../types/meta-v1.ts';

/** A custom resource's group must have a dot. The groups of Kubernetes' own workloads have none. */
const customGroup = /\..*\//;

/** Returns the custom resource that controls the object, if one does. */
export function operatorOf(object: KubernetesObject): OwnerReference | undefined {
  const owner = controllerOf(object);
  return owner && customGroup.test(owner.apiVersion) ? owner : undefined;
}

export type StatefulSetLookup = (namespace: string, name: string) => KubernetesObject | null | undefined;

export const lookupAmong =
  (sets: readonly KubernetesObject[]): StatefulSetLookup =>
  (namespace, name) =>
    sets.find(({ metadata }) => metadata?.namespace === namespace && metadata.name === name);

/** Returns the custom resource that controls the pod, itself or through a StatefulSet. */
export function operatorOfPod(pod: Pod, statefulSet: StatefulSetLookup): OwnerReference | undefined {
  const owner = controllerOf(pod);
  const set = owner?.kind === 'StatefulSet' && statefulSet(pod.metadata.namespace ?? '', owner.name);
  return (set ? operatorOf(set) : undefined) ?? operatorOf(pod);
}

/** A claim on a node that is lost. */
export interface LostClaim {
  readonly namespace: string;
  readonly claim: string;
  readonly node: string;
}

/**
 * Returns the application, such as `statefulset/db`, whose other instances may have a newer copy of the claim's data
 * than any backup. That is an operator's or a StatefulSet's, if one of its pods has another claim on another node. The
 * API does not say whether such pods are replicas or shards.
 */
export function applicationWithPeers(
  { namespace, claim, node }: LostClaim,
  pods: readonly Pod[],
  statefulSet: StatefulSetLookup,
): string | undefined {
  const applicationOf = (pod: Pod): OwnerReference | undefined =>
    operatorOfPod(pod, statefulSet) ?? (controllerOf(pod)?.kind === 'StatefulSet' ? controllerOf(pod) : undefined);
  const instances = pods.filter((pod) => pod.metadata.namespace === namespace && !isPodTerminal(pod));
  const peers = instances.filter(
    (pod) => pod.spec.nodeName && pod.spec.nodeName !== node && claimsOf(pod).some((other) => other !== claim),
  );

  for (const user of instances.filter((pod) => claimsOf(pod).includes(claim))) {
    const application = applicationOf(user);
    if (application && peers.some((peer) => peer !== user && applicationOf(peer)?.uid === application.uid))
      return `${application.kind.toLowerCase()}/${application.name}`;
  }
  return undefined;
}

/** Takes the place of the advice to restore a backup. */
export const adviceWithPeers = (application: string): string =>
  `if ${application} replicates its data, its other pods have newer data than any backup, so replace this instance as its own manual says. Restore a backup only if it does not`;
