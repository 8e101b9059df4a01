import { isNodeReady, isPodReady } from '../../../daemon/apimachinery/conditions.ts';
import type { Node, Pod } from '../../../daemon/apimachinery/types/core-v1.ts';
import { nodes } from '../../../daemon/apimachinery/types/resources.ts';
import { nodeProblems } from '../../../daemon/health/rules/node-conditions.ts';
import { isSilent } from '../../../daemon/node-loss/rules/node-loss.ts';
import { localVolumeOf, outlookOf } from '../../losses/lost-node.ts';
import { asWarning, isMild, isTrouble, rated } from '../explanation.ts';
import type { Facts, ReadOptions } from '../facts.ts';
import type { Check } from '../walk.ts';
import { followClaims } from './missing-volume.ts';
import { checkReferences } from './pod-references.ts';

/** By the list of Nodes, which every pod of a walk asks for. */
const troubledOf = new WeakMap<readonly Node[], ReadonlyMap<string | undefined, Node>>();

/** The nodes that have a fault, by name. */
export function troubledNodes(
  facts: Facts,
  options: ReadOptions = { optional: true },
): ReadonlyMap<string | undefined, Node> {
  const all = facts.list(nodes, options) ?? [];
  const troubled =
    troubledOf.get(all) ??
    new Map(
      all.filter((node) => nodeProblems(node).some(({ isFault }) => isFault)).map((node) => [node.metadata.name, node]),
    );
  troubledOf.set(all, troubled);
  return troubled;
}

export const isKnownReady = (pod: Pod, facts: Facts): boolean =>
  isPodReady(pod) && !isSilent(troubledNodes(facts, { quiet: true }).get(pod.spec.nodeName));

/** The status of a pod on a node that is down is out of date, so this comes first. */
export const nodeDown: Check<Pod> = (pod, { facts, follow }) => {
  const nodeName = pod.spec.nodeName || localVolumeOf(pod, facts)?.node;
  if (!nodeName) return undefined;
  const seemsWell = isPodReady(pod) && !pod.metadata.deletionTimestamp;
  const node = seemsWell ? troubledNodes(facts).get(nodeName) : facts.get(nodes, undefined, nodeName);
  // A node that still reports vouches for its ready pods, and the scheduler says why it takes no new one.
  if ((seemsWell || !pod.spec.nodeName) && !isSilent(node)) return undefined;
  if (node === null)
    return {
      ...rated('MissingNode'),
      missing: { kind: 'Node', name: nodeName },
      summary: `its node ${nodeName} does not exist`,
      next: pod.status?.startTime
        ? 'the node was removed: the pod is deleted in about a minute, and its controller, if it has one, makes another'
        : 'correct spec.nodeName, or leave it to the scheduler',
      command: 'balsactl get nodes',
    };
  if (node === undefined || (isNodeReady(node) && !isSilent(node))) return undefined;

  const ofNode = follow(node).filter(({ id }) => id === 'NodeNotReady');
  // A node that is off on purpose has no fault.
  const outlook = isSilent(node) && !ofNode.every(isMild) && outlookOf(pod, node, facts);
  return outlook ? [...ofNode, { ...rated('Failover'), summary: `it ${outlook.message}`, next: outlook.next }] : ofNode;
};

/** Warns of faults in a running pod's claims, node, ConfigMaps and Secrets. */
export const atRisk: Check<Pod> = (pod, walk) => {
  const { facts, follow } = walk;
  if (!facts.thorough) return undefined;
  const node = troubledNodes(facts).get(pod.spec.nodeName);
  return [
    ...followClaims(pod, walk, ['Bound', 'Pending', 'Lost']).filter(isTrouble),
    ...(node
      ? follow(node).filter(
          (cause) => isTrouble(cause) && ['NodeNotReady', 'NodePressure', 'NodeProblem'].includes(cause.id),
        )
      : []),
    ...checkReferences({ ...pod, status: { phase: 'Pending' } }, walk, { optional: true }).map((found) => ({
      ...found,
      summary: `its next start will fail: ${found.summary}`,
      foretells: found.summary,
    })),
  ].map(asWarning);
};
