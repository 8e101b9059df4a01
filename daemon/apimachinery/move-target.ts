// Whether a node can take a volume and its pods.
import { isConditionTrue } from './conditions.ts';
import { nodeMatchesPod } from './node-selector.ts';
import { repellingEffects, untoleratedTaint } from './taints.ts';
import type { Node, Pod } from './types/core-v1.ts';
import { runsVolumeJobs } from './volume-operation.ts';

export function whyNodeTakesNoPart(node: Node): string | undefined {
  const { name } = node.metadata;
  if (!isConditionTrue(node.status?.conditions, 'Ready')) return `node ${name} is not Ready`;
  return runsVolumeJobs(node) ? undefined : `the balsad of node ${name} is too old for this: upgrade it`;
}

export function whyNodeTakesNoVolume(node: Node): string | undefined {
  const { name } = node.metadata;
  return (
    whyNodeTakesNoPart(node) ??
    (node.spec?.unschedulable ? `node ${name} is cordoned: kubectl uncordon ${name}` : undefined)
  );
}

/** Why a pod like this one would not be scheduled to the node. */
export function whyPodCannotFollow(pod: Pod, node: Node): string | undefined {
  const taint = untoleratedTaint(node.spec?.taints, pod.spec.tolerations, repellingEffects);
  if (taint !== undefined) return `it does not tolerate the taint ${taint.key}`;
  return nodeMatchesPod(pod, node) ? undefined : 'its node selector or affinity does not match';
}
