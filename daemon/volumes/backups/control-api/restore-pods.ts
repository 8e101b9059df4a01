import type { RestoreBackupResponse } from '../../../../proto/generated/balsa/control/v1/backups.ts';
import { apiError } from '../../../apimachinery/api-error.ts';
import { claimsOf, isActive, whyPodStays } from '../../../apimachinery/claim-users.ts';
import { pods } from '../../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../../client/api-client.ts';

/**
 * Returns the pods that a restore of `claims` stops, and those pods' other claims. Unless `force` is set, rejects if no
 * controller would create one of the pods again.
 */
export async function checkPods(
  client: ApiClient,
  namespace: string,
  claims: readonly string[],
  force = false,
): Promise<Pick<RestoreBackupResponse, 'pods' | 'unrestoredClaims'>> {
  const { items } = await client.list(pods, { namespace });
  const users = items.filter((pod) => isActive(pod) && claimsOf(pod).some((claim) => claims.includes(claim)));
  const [stays] = force ? [] : users.flatMap((pod) => whyPodStays(pod) ?? []);
  if (stays !== undefined) throw apiError('BadRequest', stays);

  const volumes = users.flatMap(({ spec }) => spec.volumes ?? []);
  const used = new Set(volumes.flatMap(({ persistentVolumeClaim }) => persistentVolumeClaim?.claimName ?? []));
  return {
    pods: users.map(({ metadata }) => metadata.name ?? ''),
    unrestoredClaims: [...used].filter((claim) => !claims.includes(claim)),
  };
}
