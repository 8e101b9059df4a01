import { isControlledBy } from './owner-reference.ts';
import type { Pod, PodResourceClaim } from './types/core-v1.ts';
import type { ResourceClaim, ResourceClaimConsumerReference } from './types/resource-v1.ts';

/** Keeps an allocated ResourceClaim until it is deallocated. */
export const claimFinalizer = 'resource.kubernetes.io/delete-protection';

/** The API's limit on `status.reservedFor`. */
export const maxClaimConsumers = 256;

/** Whether the entry has a template from which no ResourceClaim has been made yet. */
export function awaitsClaim(pod: Pod, { name, resourceClaimName }: PodResourceClaim): boolean {
  return resourceClaimName === undefined && !pod.status?.resourceClaimStatuses?.some((one) => one.name === name);
}

/** The name of the ResourceClaim behind an entry of `spec.resourceClaims`. Undefined if it is awaited, or not needed. */
export function claimNameOf(pod: Pod, { name, resourceClaimName }: PodResourceClaim): string | undefined {
  return resourceClaimName ?? pod.status?.resourceClaimStatuses?.find((one) => one.name === name)?.resourceClaimName;
}

/** The `namespace/name` of each ResourceClaim that the pod is known to use. */
export function claimKeysOf(pod: Pod): string[] {
  const names = (pod.spec.resourceClaims ?? []).flatMap((entry) => claimNameOf(pod, entry) ?? []);
  return names.map((name) => `${pod.metadata.namespace}/${name}`);
}

/** A claim made from a template belongs to one pod. Returns why this one is not the pod's, if it is not. */
export function ownerProblem(pod: Pod, entry: PodResourceClaim, claim: ResourceClaim): string | undefined {
  if (entry.resourceClaimName !== undefined || isControlledBy(claim, pod)) return undefined;
  const { namespace, name } = pod.metadata;
  return `ResourceClaim ${namespace}/${claim.metadata.name} was not created for pod ${namespace}/${name} (pod is not owner)`;
}

export function isReservedFor(claim: ResourceClaim, pod: Pod): boolean {
  return claim.status?.reservedFor?.some(({ uid }) => uid === pod.metadata.uid) ?? false;
}

export function consumerOf({ metadata: { name = '', uid = '' } }: Pod): ResourceClaimConsumerReference {
  return { resource: 'pods', name, uid };
}

/** Identifies a device in the cluster. */
export const deviceId = (driver: string, pool: string, device: string): string => `${driver}/${pool}/${device}`;

export type NodeOperation = 'NodePrepareResources' | 'NodeUnprepareResources';

/** Whether a driver needs no such call for a slice's devices, or for an allocated one. */
export const skipsOperation = (
  { skipNodeOperations = [] }: { readonly skipNodeOperations?: readonly string[] },
  operation: NodeOperation,
): boolean => skipNodeOperations.includes('*') || skipNodeOperations.includes(operation);
