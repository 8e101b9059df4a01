import { isConditionTrue, isPodReady } from '../../../../../daemon/apimachinery/conditions.ts';
import type { PersistentVolume, Pod } from '../../../../../daemon/apimachinery/types/core-v1.ts';
import * as r from '../../../../../daemon/apimachinery/types/resources.ts';
import {
  beginsDeletion,
  bindsPod,
  type ClusterState,
  claimNamesOf,
  isOnNode,
  isTerminating,
  volumesOf,
} from '../cluster-state.ts';
import { hasDuplicate, type Invariant, invariant } from './invariant.ts';

/** The simulation's volumes have one requirement, on the node's name. */
function isReachable({ spec }: PersistentVolume, node: string): boolean {
  const { operator, values } = spec.nodeAffinity!.required!.nodeSelectorTerms[0]!.matchExpressions![0]!;
  return values!.includes(node) === (operator === 'In');
}

/** Whether the scheduler may have judged the pod by a claim that the user has deleted since. */
const hasDeletedClaim = (pod: Pod, state: ClusterState): boolean =>
  claimNamesOf(pod).some((name) =>
    state.recent(r.persistentvolumeclaims, name, pod.metadata.namespace).some(isTerminating),
  );

export const volumeInvariants: readonly Invariant[] = [
  // Lag allows nothing.
  invariant('a volume has one claim', r.persistentvolumeclaims, (_, state) =>
    hasDuplicate(state.list(r.persistentvolumeclaims).flatMap(({ spec }) => spec.volumeName || [])),
  ),

  // Lag allows nothing. None of the simulation's volumes may be shared between nodes.
  invariant('a ReadWriteOnce volume is attached to one node', r.volumeattachments, (_, state) =>
    hasDuplicate(state.list(r.volumeattachments).map(({ spec }) => spec.source.persistentVolumeName)),
  ),

  // Lag allows a node that was lost or gone a moment ago, and a pod that has only just started.
  invariant('a volume stays attached under a running pod', r.volumeattachments, (write, state) => {
    const { nodeName, source } = write.object.spec;
    const isHealthy = state
      .recent(r.nodes, nodeName)
      .every((node) => isConditionTrue(node?.status?.conditions, 'Ready'));
    const usesIt = (pod: Pod): boolean =>
      pod.spec.nodeName === nodeName &&
      state.versions(pod).every(isPodReady) &&
      volumesOf(pod, state).some(({ metadata }) => metadata.name === source.persistentVolumeName);
    return beginsDeletion(write) && isHealthy && state.list(r.pods).some(usesIt);
  }),

  invariant('a ReadWriteOncePod claim has one pod', r.pods, (write, state) => {
    if (!bindsPod(write) || hasDeletedClaim(write.object, state)) return false;
    const { namespace } = write.object.metadata;
    return claimNamesOf(write.object).some(
      (name) =>
        state.get(r.persistentvolumeclaims, name, namespace)?.spec.accessModes?.includes('ReadWriteOncePod') &&
        state.list(r.pods, namespace).filter((pod) => isOnNode(pod) && claimNamesOf(pod).includes(name)).length > 1,
    );
  }),

  // A claim without a volume yet breaks it too, unless the user has deleted that volume.
  invariant('a pod is bound where its volumes can be reached', r.pods, (write, state) => {
    const pod = write.object;
    if (!bindsPod(write) || hasDeletedClaim(pod, state)) return false;
    return (
      claimNamesOf(pod).some(
        (name) => !state.get(r.persistentvolumeclaims, name, pod.metadata.namespace)?.spec.volumeName,
      ) || volumesOf(pod, state).some((volume) => !isReachable(volume, pod.spec.nodeName!))
    );
  }),
];
