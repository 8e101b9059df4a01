import { isApiError, unlessNotFound } from '../../apimachinery/api-error.ts';
import { equalJson } from '../../apimachinery/json-value.ts';
import { keyOf, splitKey } from '../../apimachinery/object-key.ts';
import { claimFinalizer, consumerOf, isReservedFor } from '../../apimachinery/resource-claims.ts';
import type { Pod } from '../../apimachinery/types/core-v1.ts';
import type { AllocationResult, ResourceClaim } from '../../apimachinery/types/resource-v1.ts';
import { resourceclaims } from '../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../client/api-client.ts';
import type { AssumedClaim } from './assumed-claims.ts';

const maxConflicts = 5;

async function reserveOnce(client: ApiClient, pod: Pod, assumed: AssumedClaim): Promise<ResourceClaim> {
  const key = keyOf(assumed.claim);
  let claim = await client.get(resourceclaims, splitKey(key));
  const { uid, deletionTimestamp, finalizers = [] } = claim.metadata;
  if (uid !== assumed.claim.metadata.uid || deletionTimestamp !== undefined)
    throw new Error(`claim ${key} got deleted in the meantime`);
  const allocated = claim.status?.allocation;
  const placeOf = ({ devices, nodeSelector }: AllocationResult) => [devices?.results ?? [], nodeSelector ?? null];
  if (allocated !== undefined && !equalJson(placeOf(allocated), placeOf(assumed.allocation)))
    throw new Error(`claim ${key} got allocated elsewhere in the meantime`);
  if (isReservedFor(claim, pod)) return claim;
  if (allocated === undefined && !finalizers.includes(claimFinalizer)) {
    const metadata = { ...claim.metadata, finalizers: [...finalizers, claimFinalizer] };
    claim = await client.update(resourceclaims, structuredClone({ ...claim, metadata }));
  }
  const reservedFor = [...(claim.status?.reservedFor ?? []), consumerOf(pod)];
  const status = { ...claim.status, allocation: allocated ?? assumed.allocation, reservedFor };
  return client.update(resourceclaims, structuredClone({ ...claim, status }), { subresource: 'status' });
}

/** Writes the allocation, unless the claim has it, and adds the pod to the claim's consumers. Returns the written claim. */
export async function reserveClaim(client: ApiClient, pod: Pod, assumed: AssumedClaim): Promise<ResourceClaim> {
  for (let conflicts = 0; ; conflicts++) {
    try {
      return await reserveOnce(client, pod, assumed);
    } catch (cause) {
      if (isApiError(cause, 'NotFound'))
        throw new Error(`claim ${keyOf(assumed.claim)} got deleted in the meantime`, { cause });
      if (!isApiError(cause, 'Conflict') || conflicts === maxConflicts) throw cause;
    }
  }
}

/** Reads the claim, and returns its resourceVersion if it is allocated. */
export async function allocatedVersion(client: ApiClient, claim: ResourceClaim): Promise<string | undefined> {
  const stored = await unlessNotFound(client.get(resourceclaims, splitKey(keyOf(claim))));
  return stored?.status?.allocation && stored.metadata.resourceVersion;
}

/** Frees the claim's devices. Fails if the claim has changed since this version. */
export async function deallocateClaim(client: ApiClient, claim: ResourceClaim): Promise<void> {
  await client.update(resourceclaims, structuredClone({ ...claim, status: {} }), { subresource: 'status' });
}
