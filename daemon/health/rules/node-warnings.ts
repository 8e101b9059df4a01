// The warnings of a node that is Ready: it keeps losing contact, or has no room for another pod.

import type { Node, Pod } from '../../apimachinery/types/core-v1.ts';
import { nodes, pods } from '../../apimachinery/types/resources.ts';
import { lossWindowMs, maxRecordedLosses, recentLossesOf } from '../../node-loss/rules/node-loss.ts';
import { askWhy, type Problem } from '../problem.ts';
import type { ObjectRule } from '../rule.ts';
import { capacityProblems } from './node-conditions.ts';

function nodeWarning({ metadata: { name = '' } }: Node, kind: string, state: string, cause: string): Problem {
  const object = { kind: 'Node', name };
  const summary = `Node ${name} ${state}`;
  return {
    id: `node/${name}/${kind}`,
    kind,
    object,
    level: 'will-break',
    summary,
    cause,
    next: askWhy(object),
    node: name,
  };
}

/** Each loss may be too short for a message of its own. */
export function flappingOf(node: Node, now: number): Problem[] {
  if (recentLossesOf(node, now).length < maxRecordedLosses) return [];
  const cause = `its machine has stopped answering ${maxRecordedLosses} times within ${lossWindowMs / 60_000} minutes`;
  return [nodeWarning(node, 'Flapping', 'keeps losing contact', cause)];
}

/** A node without pods that takes none is meant to be so. */
function fullnessOf(node: Node, bound: readonly Pod[] | undefined): Problem[] {
  const full = bound && capacityProblems(node, bound).find(({ type }) => type === 'TooManyPods');
  return full ? [nodeWarning(node, full.type, 'has no room for another pod', full.message)] : [];
}

export const nodeWarnings: ObjectRule<Node> = {
  name: 'node-warnings',
  judges: nodes,
  mayRead: [pods],
  prepare(facts) {
    const podsByNode = Map.groupBy(facts.list(pods), ({ spec }) => spec.nodeName);
    return (node) => [...flappingOf(node, facts.now), ...fullnessOf(node, podsByNode.get(node.metadata.name))];
  },
};
