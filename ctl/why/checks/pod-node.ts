import { nodeProblems } from '../../../daemon/apimachinery/balsa/node-problems.ts';
import { findCondition, isNodeReady, isPodReady } from '../../../daemon/apimachinery/conditions.ts';
import type { Node, Pod } from '../../../daemon/apimachinery/types/core-v1.ts';
import { nodes } from '../../../daemon/apimachinery/types/resources.ts';
import { isTrouble, warning } from '../explanation.ts';
import type { Facts, ReadOptions } from '../facts.ts';
import type { Check } from '../walk.ts';
import { nextStartPrefix } from '../words.ts';
import { followClaims } from './missing-volume.ts';
import { checkReferences } from './pod-references.ts';

/** By the list of Nodes, which every pod of a walk asks for. */
const troubledOf = new WeakMap<readonly Node[], ReadonlyMap<string | undefined, Node>>();

/** The nodes that have a fault, by name. */
export function troubledNodes(
  facts: Facts,
  options: ReadOptions = { optional: true },
): ReadonlyMap<string | undefined, Node> {
  const all = (facts.thorough ? facts.list(nodes, options) : undefined) ?? [];
  const troubled =
    troubledOf.get(all) ??
    new Map(
      all.filter((node) => nodeProblems(node).some(({ isFault }) => isFault)).map((node) => [node.metadata.name, node]),
    );
  troubledOf.set(all, troubled);
  return troubled;
}

/** The status of a pod on a node that is down is out of date, so this comes first. */
export const nodeDown: Check<Pod> = (pod, { facts, follow }) => {
  const { nodeName } = pod.spec;
  if (!nodeName) return undefined;
  const seemsWell = isPodReady(pod) && !pod.metadata.deletionTimestamp;
  const node = seemsWell ? troubledNodes(facts).get(nodeName) : facts.get(nodes, undefined, nodeName);
  // A node that still reports vouches for its ready pods.
  if (seemsWell && findCondition(node?.status?.conditions, 'Ready')?.status === 'False') return undefined;
  if (node === null)
    return {
      id: 'MissingNode',
      severity: 'fault',
      summary: `its node ${nodeName} does not exist`,
      next: pod.status?.startTime
        ? 'the node was removed: the pod is deleted in about a minute, and its controller, if it has one, makes another'
        : 'correct spec.nodeName, or leave it to the scheduler',
      command: 'balsactl get nodes',
    };
  if (node === undefined || isNodeReady(node)) return undefined;
  return follow(node).filter(({ id }) => id === 'NodeNotReady');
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
      summary: nextStartPrefix + found.summary,
    })),
  ].map((found) => ({ ...found, ...warning }));
};
