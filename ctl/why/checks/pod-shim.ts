import { shimEventReasons, unresponsiveRepeatMs } from '../../../daemon/apimachinery/balsa/shim-events.ts';
import { statusesOf } from '../../../daemon/apimachinery/pod-containers.ts';
import type { Event, Pod } from '../../../daemon/apimachinery/types/core-v1.ts';
import { lastSeen } from '../../objects/event-rows.ts';
import { rated } from '../explanation.ts';
import type { Facts } from '../facts.ts';
import type { Check } from '../walk.ts';
import { nodeLogStep } from './pod-set-up.ts';

/** An event that has not been repeated is from before a restart of the kubelet. */
const maxEventAgeMs = unresponsiveRepeatMs + 60_000;

/** Returns the event which says that the pod's shim does not answer, unless the shim has answered or been replaced since. */
export function silentShimEvent(pod: Pod, facts: Facts): Event | undefined {
  const event = facts
    .warnings(pod)
    .find(({ reason }) => reason === shimEventReasons.unresponsive || reason === shimEventReasons.stuck);
  if (event === undefined || facts.now - lastSeen(event) > maxEventAgeMs) return undefined;

  const changes = statusesOf(pod).flatMap(({ state, lastState }) => [
    state?.running?.startedAt,
    state?.terminated?.finishedAt,
    lastState?.terminated?.finishedAt,
  ]);
  if (changes.some((time) => Date.parse(time ?? '') >= lastSeen(event))) return undefined;
  const answer = facts.events(pod).find(({ reason }) => reason === shimEventReasons.responsive);
  return answer !== undefined && lastSeen(answer) >= lastSeen(event) ? undefined : event;
}

/** The status of such a pod is out of date: nobody would notice that its containers have ended. */
export const shimSilent: Check<Pod> = (pod, { facts }) => {
  const event = facts.thorough ? silentShimEvent(pod, facts) : undefined;
  if (event === undefined) return undefined;
  const { next, command } = nodeLogStep(pod);
  return {
    ...rated('ShimUnresponsive'),
    summary: `its containerd shim on node ${pod.spec.nodeName} does not answer, so its containers may not be running`,
    evidence: [event.message ?? ''],
    next: `a stuck shim is replaced within two minutes, but a slow one is not; if this lasts, ${next}`,
    command,
  };
};
