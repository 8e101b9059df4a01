import { isPodActive } from '../../../../../daemon/apimachinery/conditions.ts';
import { milliOf } from '../../../../../daemon/apimachinery/quantity.ts';
import type { Pod } from '../../../../../daemon/apimachinery/types/core-v1.ts';
import * as r from '../../../../../daemon/apimachinery/types/resources.ts';
import { bindsPod, type ClusterState, isOnNode, isTerminating } from '../cluster-state.ts';
import { hasDuplicate, type Invariant, invariant, sum } from './invariant.ts';

/** No request of the simulation's takes longer from its admission to its commit. */
const requestMs = 100;

export const cpuOf = ({ spec }: Pod): number => milliOf(spec.containers[0]!.resources?.requests?.['cpu']);

export const podsOn = (node: string | undefined, state: ClusterState): Pod[] =>
  state.list(r.pods).filter((pod) => pod.spec.nodeName === node && isOnNode(pod));

/** Lag allows nothing in these, unless their comment says so. */
export const allocationInvariants: readonly Invariant[] = [
  invariant('a node is not given more than its capacity', r.pods, (write, state) => {
    const node = bindsPod(write) ? state.get(r.nodes, write.object.spec.nodeName) : undefined;
    return (
      node !== undefined &&
      sum(podsOn(node.metadata.name, state).map(cpuOf)) > milliOf(node.status?.allocatable?.['cpu'])
    );
  }),

  invariant(
    'a host port is given once',
    r.pods,
    (write, state) =>
      bindsPod(write) &&
      hasDuplicate(
        podsOn(write.object.spec.nodeName, state).flatMap(({ spec }) => spec.containers[0]!.ports?.[0]?.hostPort ?? []),
      ),
  ),

  invariant('a device is given once', r.resourceclaims, (_, state) =>
    hasDuplicate(
      state
        .list(r.resourceclaims)
        .flatMap(({ status }) => status?.allocation?.devices?.results?.map(({ device }) => device) ?? []),
    ),
  ),

  // A recount cannot see a pod that is charged and not yet stored, so those created at that moment are exempt. Terminating pods
  // are left out, because they count only until their grace period is over.
  invariant('a quota is kept', r.pods, ({ before, object: { metadata } }, state) => {
    const [quota] = before ? [] : state.list(r.resourcequotas, metadata.namespace);
    if (quota === undefined) return false;
    const recountAt = state
      .writes(r.resourcequotas, Infinity)
      .findLast(({ writer }) => writer === 'resourcequota-controller')!.at;
    const missed = state
      .writes(r.pods, Infinity)
      .filter(({ before, at }) => !before && Math.abs(at - recountAt) < requestMs);
    return (
      state.list(r.pods, metadata.namespace).filter(isPodActive).length - missed.length >
      Number(quota.spec?.hard?.['pods'])
    );
  }),

  invariant('a pod range is given once', r.nodes, (_, state) =>
    hasDuplicate(state.list(r.nodes).flatMap(({ spec }) => spec?.podCIDRs ?? [])),
  ),

  invariant('a cluster IP or node port is given once', r.services, (_, state) =>
    hasDuplicate(
      state.list(r.services).flatMap(({ spec }) => [spec?.clusterIP, spec?.ports?.[0]?.nodePort].filter(Boolean)),
    ),
  ),

  // A Service that is being deleted has given its address back.
  invariant('a load balancer address is given once', r.services, (_, state) =>
    hasDuplicate(
      state
        .list(r.services)
        .filter((one) => !isTerminating(one))
        .flatMap(({ status }) => status?.loadBalancer?.ingress?.map(({ ip }) => ip) ?? []),
    ),
  ),
];
