import { nodeMatchesTerm } from '../../../apimachinery/node-selector.ts';
import type { Node, PersistentVolume } from '../../../apimachinery/types/core-v1.ts';
import { localPathOf } from './volume.ts';

/** Whether the node satisfies the volume's node affinity. */
export function nodeMatchesVolume(node: Node, volume: PersistentVolume): boolean {
  const matches = volume.spec.nodeAffinity?.required?.nodeSelectorTerms.some((term) => nodeMatchesTerm(node, term));
  // A node writes its own hostname label, and could draw the pods of another node's local-path volume to itself.
  return matches === undefined || (matches && (localPathOf(volume)?.node ?? node.metadata.name) === node.metadata.name);
}
