import { isPodActive, isPodReady, isPodTerminal } from '../../../../../daemon/apimachinery/conditions.ts';
import type { Deployment, ReplicaSet } from '../../../../../daemon/apimachinery/types/apps-v1.ts';
import type { Pod } from '../../../../../daemon/apimachinery/types/core-v1.ts';
import * as r from '../../../../../daemon/apimachinery/types/resources.ts';
import { isBeingReplaced } from '../../../../../daemon/node-loss/rules/pod-replacement.ts';
import {
  beginsDeletion,
  type ClusterState,
  isOwnedBy,
  isTerminating,
  ordinalOf,
  type Write,
} from '../cluster-state.ts';
import { type Invariant, invariant, sum } from './invariant.ts';
import { knownSiblings } from './run-once.ts';

export const isServing = (pod?: Pod): boolean => pod !== undefined && isPodReady(pod) && !isTerminating(pod);
const revisionOf = ({ metadata }: Pod): string | undefined => metadata.labels?.['controller-revision-hash'];
const daemonNodeOf = ({ spec }: Pod): string | undefined =>
  spec.affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution?.nodeSelectorTerms[0]?.matchFields?.[0]
    ?.values?.[0];

const amount = (value: number | string | undefined, total: number, round: (share: number) => number): number =>
  typeof value === 'string' ? round((Number.parseInt(value, 10) * total) / 100) : (value ?? 0);

/** The pods that `writer` may take for serving: lag excuses what others have just done to a pod, but not its own deletions. */
export function seemServing(writer: string, state: ClusterState): Pod[] {
  const lost = state
    .writes(r.pods)
    .filter((write) => write.writer !== writer && isServing(write.before) && !isServing(write.after));
  const all = [...lost.map(({ before }) => before!), ...state.list(r.pods).filter(isServing)];
  return [...new Map(all.map((pod) => [pod.metadata.uid, pod])).values()];
}

/** The Deployment that resizes a ReplicaSet, unless the user has just scaled it or deleted a set: limits are about rollouts. */
function rollingDeployment({ writer, object, before }: Write<ReplicaSet>, state: ClusterState): Deployment | undefined {
  const deployment = writer === 'deployment-controller' ? state.ownerOf(r.deployments, object) : undefined;
  if (deployment === undefined || state.writes(r.replicasets).some((write) => write.writer === 'user'))
    return undefined;
  const { metadata, spec } = deployment;
  const sizedFor = before?.spec.replicas
    ? Number(before.metadata.annotations?.['deployment.kubernetes.io/desired-replicas'])
    : spec.replicas;
  const sizes = [
    sizedFor,
    ...state.recent(r.deployments, metadata.name, metadata.namespace).map((one) => one?.spec.replicas),
  ];
  return sizes.every((size) => size === spec.replicas) ? deployment : undefined;
}

const growth = ({ before, after }: Write<ReplicaSet>): number =>
  (after?.spec.replicas ?? 0) - (before?.spec.replicas ?? 0);

export const rolloutInvariants: readonly Invariant[] = [
  // Counts what the sets ask for: terminating pods are beyond the limit by the spec. Recreate has no surge.
  invariant('a Deployment keeps maxSurge', r.replicasets, (write, state) => {
    const deployment = growth(write) > 0 ? rollingDeployment(write, state) : undefined;
    if (deployment === undefined) return false;
    const { replicas = 0, strategy } = deployment.spec;
    const total = sum(
      state.ownedBy(r.replicasets, deployment).map((set) => (isTerminating(set) ? 0 : set.spec.replicas!)),
    );
    return total > replicas + amount(strategy?.rollingUpdate?.maxSurge, replicas, Math.ceil);
  }),

  // The controller goes by the sets' statuses, so lag allows any recent one.
  invariant('a Deployment keeps maxUnavailable', r.replicasets, (write, state) => {
    const deployment = growth(write) < 0 ? rollingDeployment(write, state) : undefined;
    const limits = deployment?.spec.strategy?.rollingUpdate;
    if (deployment === undefined || limits === undefined) return false;
    const reported = (set: ReplicaSet): number[] =>
      state.versions(set).map(({ status }) => status?.availableReplicas ?? 0);
    if (Math.min(...reported(write.object)) <= write.object.spec.replicas!) return false;
    const left = sum(
      state.ownedBy(r.replicasets, deployment).map((set) => Math.min(set.spec.replicas!, Math.max(...reported(set)))),
    );
    const { replicas = 0 } = deployment.spec;
    return left < replicas - amount(limits.maxUnavailable, replicas, Math.floor);
  }),

  // Lag allows any recent size, and pods that were adopted a moment ago. A pod that is being replaced does not count, unless it has a disk.
  invariant('a ReplicaSet creates no pod beyond its size', r.pods, ({ before, object: pod }, state) => {
    const set = before ? undefined : state.ownerOf(r.replicasets, pod);
    if (set === undefined) return false;
    const isLeaving = (one: Pod): boolean => isBeingReplaced(one) && !one.spec.volumes?.some(({ fc }) => fc);
    const others = knownSiblings(pod, set, state).filter(
      (one) => isPodActive(one) && state.versions(one).every((old) => isOwnedBy(old, set) && !isLeaving(old)),
    );
    return state.versions(set).every(({ spec }) => others.length >= spec.replicas!);
  }),

  // Below the partition a live pod is not replaced, and a new one gets the current revision. Lag allows any recent spec and status.
  invariant('a StatefulSet keeps its partition', r.pods, (write, state) => {
    const { object: pod, before } = write;
    const set = write.writer === 'statefulset-controller' ? state.ownerOf(r.statefulsets, pod) : undefined;
    if (set === undefined) return false;
    return state.versions(set).every(({ spec, status }) => {
      if (ordinalOf(pod) >= Math.min(spec.replicas!, spec.updateStrategy?.rollingUpdate?.partition ?? 0)) return false;
      if (before) return beginsDeletion(write) && !isPodTerminal(before);
      return Boolean(status?.currentRevision) && status?.currentRevision !== revisionOf(pod);
    });
  }),

  // Scaling down is exempt, and so is the policy Parallel, which waits only for higher ordinals.
  invariant('a StatefulSet updates one pod at a time', r.pods, (write, state) => {
    const isUpdate = write.writer === 'statefulset-controller' && beginsDeletion(write) && isServing(write.before);
    const set = isUpdate ? state.ownerOf(r.statefulsets, write.object) : undefined;
    if (set?.spec.podManagementPolicy !== 'OrderedReady') return false;
    const serving = seemServing(write.writer, state).filter((pod) => isOwnedBy(pod, set));
    return state
      .versions(set)
      .every(({ spec }) => ordinalOf(write.object) < spec.replicas! && serving.length < spec.replicas! - 1);
  }),

  // With maxSurge a node may have one pod of each revision.
  invariant('a DaemonSet runs one pod on a node', r.pods, ({ before, object: pod }, state) => {
    const set = before ? undefined : state.ownerOf(r.daemonsets, pod);
    if (set === undefined) return false;
    const surges = Boolean(set.spec.updateStrategy?.rollingUpdate?.maxSurge);
    return knownSiblings(pod, set, state).some(
      (other) =>
        isPodActive(other) &&
        daemonNodeOf(other) === daemonNodeOf(pod) &&
        (!surges || revisionOf(other) === revisionOf(pod)),
    );
  }),

  // Judged only while no node has just changed and none is tainted. Lag allows deleting a pod that has only just become ready.
  invariant('a DaemonSet keeps maxUnavailable', r.pods, (write, state) => {
    const isUpdate = write.writer === 'daemon-set-controller' && beginsDeletion(write);
    const set = isUpdate ? state.ownerOf(r.daemonsets, write.object) : undefined;
    if (set === undefined || !state.versions(write.object).slice(0, -1).every(isServing)) return false;
    const nodes = state.list(r.nodes);
    if (state.writes(r.nodes).length > 0 || nodes.some(({ spec }) => spec?.taints?.length)) return false;
    const served = new Set(
      seemServing(write.writer, state)
        .filter((pod) => isOwnedBy(pod, set))
        .map(daemonNodeOf),
    );
    const unavailable = nodes.map(({ metadata }) => metadata.name).filter((name) => !served.has(name));
    return (
      unavailable.includes(daemonNodeOf(write.object)) &&
      unavailable.length > Number(set.spec.updateStrategy?.rollingUpdate?.maxUnavailable)
    );
  }),

  invariant('an eviction keeps the PodDisruptionBudget', r.pods, (write, state) => {
    if (write.writer !== 'drain' || !beginsDeletion(write) || !isServing(write.before)) return false;
    const { labels, namespace } = write.object.metadata;
    const budget = state.get(r.poddisruptionbudgets, labels?.['app'], namespace);
    const left = seemServing('drain', state).filter(({ metadata }) => metadata.labels?.['app'] === labels?.['app']);
    return left.length < Number(budget?.spec?.minAvailable);
  }),
];
