import { isPodActive } from '../../../../../daemon/apimachinery/conditions.ts';
import type { Pod } from '../../../../../daemon/apimachinery/types/core-v1.ts';
import * as r from '../../../../../daemon/apimachinery/types/resources.ts';
import { nodeLossOf } from '../../../../../daemon/node-loss/rules/node-loss.ts';
import { isBeingReplaced, replacementReasonOf } from '../../../../../daemon/node-loss/rules/pod-replacement.ts';
import { beginsDeletion, bindsPod, isOwnedBy, type Write } from '../cluster-state.ts';
import { type Invariant, invariant } from './invariant.ts';
import { isServing, seemServing } from './rollouts.ts';

const requests = (reason: string, { before, object }: Write<Pod>): boolean =>
  before !== undefined && replacementReasonOf(before) !== reason && replacementReasonOf(object) === reason;

export const replacementInvariants: readonly Invariant[] = [
  // Lag allows any recent size, and deleting a pod that has only just become ready.
  invariant('a pod serves until its replacement does', r.pods, (write, state) => {
    const isDeleted = write.writer === 'replicaset-controller' && beginsDeletion(write);
    const set = isDeleted ? state.ownerOf(r.replicasets, write.object) : undefined;
    const earlier = set ? state.versions(write.object).filter((pod) => pod !== write.after) : [];
    if (set === undefined || !isBeingReplaced(write.object) || !earlier.every(isServing)) return false;
    const left = seemServing(write.writer, state).filter((pod) => isOwnedBy(pod, set));
    return state.versions(set).every(({ spec }) => left.length < spec.replicas!);
  }),

  invariant('only a lost node has its pods replaced early', r.pods, (write, state) => {
    if (!requests('NodeLost', write)) return false;
    const verdicts = state.recent(r.nodes, write.object.spec.nodeName).map((node) => node && nodeLossOf(node));
    return !verdicts.includes('MachineUnreachable') && !verdicts.includes('DaemonSilent');
  }),

  // A pod with a claim may wait long between the choice of its node and its binding.
  invariant('no pod is bound to a dead machine', r.pods, (write, state) => {
    if (!bindsPod(write) || write.object.spec.volumes?.some((one) => one.persistentVolumeClaim ?? one.ephemeral))
      return false;
    return state
      .recent(r.nodes, write.object.spec.nodeName)
      .every((node) => node && nodeLossOf(node) === 'MachineUnreachable');
  }),

  invariant('one replica is spread at a time', r.pods, (write, state) => {
    const isMoving = (pod: Pod): boolean => isPodActive(pod) && replacementReasonOf(pod) === 'Respread';
    return requests('Respread', write) && state.list(r.pods).some((pod) => state.versions(pod).every(isMoving));
  }),
];
