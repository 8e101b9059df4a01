import { type ReplacementReason, replacementCondition } from '../../apimachinery/balsa/pod-replacement.ts';
import type { Pod } from '../../apimachinery/types/core-v1.ts';
import { pods } from '../../apimachinery/types/resources.ts';
import { requestReplacement } from '../../client/request-replacement.ts';
import type { ControllerContext } from '../controller-context.ts';

/** Requests the pod's replacement, or withdraws the request if there is no `reason`. `message` goes into an event. */
export async function writeRequest(
  context: ControllerContext,
  pod: Pod,
  reason: ReplacementReason | undefined,
  message: string,
): Promise<void> {
  if (await requestReplacement(context.client, pod, reason, context.now()))
    context.event(pods, pod, 'Normal', reason ? replacementCondition : 'ReplacementCancelled', message);
}
