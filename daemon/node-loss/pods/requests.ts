import type { Pod } from '../../apimachinery/types/core-v1.ts';
import { pods } from '../../apimachinery/types/resources.ts';
import type { ControllerContext } from '../../controllers/controller-context.ts';
import { type ReplacementReason, replacementCondition } from '../rules/pod-replacement.ts';
import { requestReplacement } from '../rules/request-replacement.ts';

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
