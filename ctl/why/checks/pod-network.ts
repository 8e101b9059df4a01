import { brokenPathsOf } from '../../../daemon/apimachinery/balsa/pod-network.ts';
import type { Pod } from '../../../daemon/apimachinery/types/core-v1.ts';
import { nodes } from '../../../daemon/apimachinery/types/resources.ts';
import type { Cause } from '../explanation.ts';
import type { Walk } from '../walk.ts';

/** The broken paths of the nodes that these pods run on. With a client in question, only if it is on another node. */
export function followPaths(pods: readonly Pod[], { facts, follow, client }: Walk): Cause[] {
  if (!facts.thorough) return [];
  const names = new Set(pods.filter(({ spec }) => !spec.hostNetwork).flatMap(({ spec }) => spec.nodeName ?? []));
  names.delete(client?.spec.nodeName ?? '');
  if (names.size === 0) return [];
  return (facts.list(nodes, { quiet: true }) ?? [])
    .filter((node) => names.has(node.metadata.name ?? '') && brokenPathsOf(node) !== undefined)
    .flatMap((node) => follow(node).filter(({ id }) => id === 'PodNetworkDegraded'));
}
