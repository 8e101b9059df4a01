import { isConditionTrue } from '../../../daemon/apimachinery/conditions.ts';
import { brokenPathsOf } from '../../../daemon/apimachinery/pod-network.ts';
import type { Node, Pod } from '../../../daemon/apimachinery/types/core-v1.ts';
import { nodes } from '../../../daemon/apimachinery/types/resources.ts';
import type { Finding } from '../explanation.ts';
import type { Check, Walk } from '../walk.ts';
import { age } from '../words.ts';

/** The report of a node that is down is out of date. */
export const checkNodePaths: Check<Node> = (node, { facts }) => {
  const condition = brokenPathsOf(node);
  if (condition === undefined || !isConditionTrue(node.status?.conditions, 'Ready')) return undefined;
  return {
    id: 'PodNetworkDegraded',
    severity: 'fault',
    summary: 'pod traffic to or from this node is lost',
    evidence: [`for ${age(condition.lastTransitionTime, facts)}: ${condition.message}`],
    next: "let the quoted traffic pass between the nodes, also in the cloud's security groups; to check the host's firewall, run on each node concerned",
    command: 'balsactl doctor',
  };
};

/** The broken paths of the nodes that these pods run on. With a client in question, only if it is on another node. */
export function followPaths(pods: readonly Pod[], { facts, follow, client }: Walk): Finding[] {
  if (!facts.thorough) return [];
  const names = new Set(pods.filter(({ spec }) => !spec.hostNetwork).flatMap(({ spec }) => spec.nodeName ?? []));
  names.delete(client?.spec.nodeName ?? '');
  if (names.size === 0) return [];
  return (facts.list(nodes, { quiet: true }) ?? [])
    .filter((node) => names.has(node.metadata.name ?? '') && brokenPathsOf(node) !== undefined)
    .flatMap((node) => follow(node).filter(({ id }) => id === 'PodNetworkDegraded'));
}
