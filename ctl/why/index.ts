import type { KubernetesObject } from '../../daemon/apimachinery/resource.ts';
import type { Pod } from '../../daemon/apimachinery/types/core-v1.ts';
import type { ControlClient } from '../../proto/generated/balsa/control/v1/control.ts';
import { get, type ObjectReference } from '../objects/objects.ts';
import { conclude } from './conclusion.ts';
import { type Explanation, isFault, nameOf } from './explanation.ts';
import { HeldFacts, type HeldObjects, type PortCheck } from './held-facts.ts';
import { checkObject, stateOf } from './kinds.ts';
import { LiveFacts } from './live-facts.ts';
import { walkFrom } from './walk.ts';

export { acceptsConnection } from './active/pod-ports.ts';
export type { Cause, CauseId, Explanation, NotChecked, ObjectName, Severity, Verdict } from './explanation.ts';
export type { HeldObjects, PortCheck };

export interface WhyOptions {
  /** A pod whose connections to the object are held against the NetworkPolicies. */
  readonly from?: Pod | undefined;
  /** Only reads: makes no active check. */
  readonly passive?: boolean | undefined;
  /** With `passive`: still tries target ports, by forwarded connections that send nothing. */
  readonly connect?: boolean;
  /** Milliseconds since 1970. */
  readonly now?: number;
}

/** Explains one object, with the caller's rights. Rejects with the gRPC error only if the object itself cannot be read. */
export async function why(
  client: ControlClient,
  reference: ObjectReference,
  options: WhyOptions = {},
): Promise<Explanation> {
  const object = await get<KubernetesObject>(client, reference);
  const passiveReach = options.connect ? 'connect' : 'read';
  const facts = new LiveFacts(client, options.now ?? Date.now(), options.passive ? passiveReach : 'all');
  const { result, checked, notChecked, incomplete } = await facts.settle(() => ({
    causes: walkFrom(object, checkObject, facts, options.from),
    state: stateOf(object, facts),
  }));
  return conclude({ object: nameOf(object), ...result, checked, notChecked }, incomplete);
}

/**
 * The broken objects among those in memory, in linear time and without a request. An object whose controller is held is
 * reported through that controller: a Deployment stands for its ReplicaSets and pods. The checks are those of `why`, without
 * logs, NetworkPolicies and the reasons of each node. Target ports are judged by `acceptsConnection`, if given, and doubts reported too.
 *
 * Useful resources: pods, replicasets, deployments, statefulsets, daemonsets, jobs, cronjobs, services, ingresses,
 * ingressclasses, persistentvolumeclaims, storageclasses, nodes, namespaces and events.
 */
export function unhealthyObjects(
  held: HeldObjects,
  now: number = Date.now(),
  acceptsConnection?: PortCheck,
): Explanation[] {
  const facts = new HeldFacts(held, now, acceptsConnection);
  const { all } = facts;
  const uids = new Set(all.map(({ metadata }) => metadata?.uid));
  return all.flatMap((object) => {
    if (object.metadata?.ownerReferences?.some(({ controller, uid }) => controller && uids.has(uid))) return [];
    const causes = walkFrom(object, checkObject, facts);
    const hasDoubtfulPort = acceptsConnection && causes.some(({ id, warns }) => id === 'TargetPort' && warns);
    if (!causes.some(isFault) && !hasDoubtfulPort) return [];
    return conclude(
      { object: nameOf(object), state: stateOf(object, facts), causes, checked: [], notChecked: [] },
      false,
    );
  });
}
