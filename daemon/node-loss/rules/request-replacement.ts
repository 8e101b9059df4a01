import { isTooLate } from '../../apimachinery/api-error.ts';
import type { Pod } from '../../apimachinery/types/core-v1.ts';
import { pods } from '../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../client/api-client.ts';
import { type ReplacementReason, replacementPatch } from './pod-replacement.ts';

/** Without a reason, it withdraws the request. Returns false if the pod is gone. */
export async function requestReplacement(
  client: ApiClient,
  pod: Pod,
  reason: ReplacementReason | undefined,
  now?: Date,
): Promise<boolean> {
  const { namespace, name = '' } = pod.metadata;
  const patch = replacementPatch(pod, reason, now);
  try {
    await client.patch(pods, { namespace, name }, patch, { type: 'strategic', subresource: 'status' });
    return true;
  } catch (error) {
    if (!isTooLate(error)) throw error;
    return false;
  }
}
