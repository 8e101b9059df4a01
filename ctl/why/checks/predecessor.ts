/** A rolling update keeps an old pod until the new one is ready, so a new pod that needs the old one's place waits for ever. */
import { isHeld, isPrepared } from '../../../daemon/apimachinery/balsa/successors.ts';
import { isPodActive, isPodReady } from '../../../daemon/apimachinery/conditions.ts';
import { labelSelectorMatcher } from '../../../daemon/apimachinery/label-selector.ts';
import { controllerOf } from '../../../daemon/apimachinery/owner-reference.ts';
import type { Deployment } from '../../../daemon/apimachinery/types/apps-v1.ts';
import type { Pod } from '../../../daemon/apimachinery/types/core-v1.ts';
import { pods } from '../../../daemon/apimachinery/types/resources.ts';
import { fitsInPlaceOf } from '../../scheduling/simulation.ts';
import { type Cause, rated } from '../explanation.ts';
import type { Facts } from '../facts.ts';
import type { Reason } from '../output/rule.ts';
import { patchCommand } from '../remedies.ts';
import type { Check, Walk } from '../walk.ts';
import { shortName } from '../words.ts';
import { topOwner } from './pod-owner.ts';

/** Each try runs the scheduler's filters on the whole cluster. */
const maxTries = 3;

function rolloutOf(pod: Pod, facts: Facts): { deployment: Deployment; old: Pod[] } | undefined {
  const deployment = topOwner(pod, facts) as Deployment;
  if (!facts.thorough || deployment.kind !== 'Deployment' || deployment.spec.strategy?.type === 'Recreate')
    return undefined;
  const labels = labelSelectorMatcher(deployment.spec.selector);
  const old = (facts.list(pods, { namespace: pod.metadata.namespace, labels, quiet: true }) ?? [])
    .filter((one) => isPodActive(one) && isPodReady(one) && controllerOf(one)?.uid !== controllerOf(pod)?.uid)
    .filter((one) => topOwner(one, facts).metadata?.uid === deployment.metadata.uid);
  return { deployment, old };
}

export const heldForOldPod: Check<Pod> = (pod) =>
  isHeld(pod) && isPrepared(pod)
    ? { ...rated('Starting'), summary: 'it starts once the pod that it replaces has stopped' }
    : undefined;

/** Reports an unschedulable pod that would fit in the place of an old pod. */
export function checkSurge(pod: Pod, { facts }: Walk): Pick<Cause, 'summary' | 'next' | 'command'> | undefined {
  const { deployment, old = [] } = rolloutOf(pod, facts) ?? {};
  if (deployment === undefined || isHeld(pod) || old.length < (deployment.spec.replicas ?? 1)) return undefined;
  if (!old.slice(0, maxTries).some((one) => fitsInPlaceOf(pod, one, facts))) return undefined;
  return {
    summary: 'no node can take it beside the old pods, which the rolling update keeps until it is ready',
    next: 'let the rollout stop an old pod first; with one replica, that interrupts the service',
    command: patchCommand(deployment, { spec: { strategy: { rollingUpdate: { maxSurge: 0, maxUnavailable: 1 } } } }),
  };
}

/** Reports the old pod that still uses `what`, such as a volume. */
export function checkPredecessor(pod: Pod, what: string, { facts }: Walk): Reason | undefined {
  const rollout = rolloutOf(pod, facts);
  const holder = rollout?.old.find(({ spec }) => spec.nodeName === pod.spec.nodeName);
  if (rollout === undefined || holder === undefined) return undefined;
  return {
    reason: `the old ${shortName(holder)} uses the same ${what}, and the rolling update keeps it until this one is ready`,
    next: 'let the rollout stop the old pods first, which interrupts the service',
    command: patchCommand(rollout.deployment, { spec: { strategy: { type: 'Recreate', rollingUpdate: null } } }),
  };
}
