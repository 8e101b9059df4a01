// Predicts whether a node can take a volume and its pods. The scheduler sees the replacement pods only after the old
// ones were stopped, which is too late to refuse a move.
import { isNodeReady } from '../../../apimachinery/conditions.ts';
import { collide, hostPortsOf } from '../../../apimachinery/host-ports.ts';
import { labelSelectorMatcher } from '../../../apimachinery/label-selector.ts';
import { nodeMatchesPod } from '../../../apimachinery/node-selector.ts';
import { keyOf } from '../../../apimachinery/object-key.ts';
import { parseQuantity } from '../../../apimachinery/quantity.ts';
import { addUsage, specAmounts, type Usage } from '../../../apimachinery/quota-usage.ts';
import { repellingEffects, untoleratedTaint } from '../../../apimachinery/taints.ts';
import type { Namespace, Node, Pod, PodAffinityTerm } from '../../../apimachinery/types/core-v1.ts';

export const whyNodeTakesNoPart = (node: Node): string | undefined =>
  isNodeReady(node) ? undefined : `node ${node.metadata.name} is not Ready`;

export function whyNodeTakesNoVolume(node: Node): string | undefined {
  const { name } = node.metadata;
  const cordoned = node.spec?.unschedulable ? `node ${name} is cordoned: kubectl uncordon ${name}` : undefined;
  return whyNodeTakesNoPart(node) ?? cordoned;
}

export interface Surroundings {
  /** The pods that have a node and stay on it. */
  readonly pods: readonly Pod[];
  readonly nodes: ReadonlyMap<string, Node>;
  readonly namespaces: ReadonlyMap<string, Namespace>;
}

function selects(owner: Pod, term: PodAffinityTerm, { metadata }: Pod, { namespaces }: Surroundings): boolean {
  const { namespace = '', labels } = metadata;
  const named =
    term.namespaces?.length || term.namespaceSelector ? (term.namespaces ?? []) : [owner.metadata.namespace];
  const isInScope =
    named.includes(namespace) ||
    labelSelectorMatcher(term.namespaceSelector).matches(namespaces.get(namespace)?.metadata.labels);
  return isInScope && labelSelectorMatcher(term.labelSelector).matches(labels);
}

const termsOf = ({ spec }: Pod, kind: 'podAffinity' | 'podAntiAffinity'): readonly PodAffinityTerm[] =>
  spec.affinity?.[kind]?.requiredDuringSchedulingIgnoredDuringExecution ?? [];

function whyPodsForbid(pod: Pod, node: Node, around: Surroundings): string | undefined {
  const isNear = ({ spec }: Pod, { topologyKey }: PodAffinityTerm): boolean => {
    const domain = node.metadata.labels?.[topologyKey];
    return domain !== undefined && around.nodes.get(spec.nodeName ?? '')?.metadata.labels?.[topologyKey] === domain;
  };
  const repels = (owner: Pod, selected: Pod, other: Pod): boolean =>
    termsOf(owner, 'podAntiAffinity').some((term) => isNear(other, term) && selects(owner, term, selected, around));
  const rival = around.pods.find((other) => repels(pod, other, other) || repels(other, pod, other));
  if (rival !== undefined) return `an anti-affinity keeps it away from pod ${keyOf(rival)}`;
  const isMet = (term: PodAffinityTerm): boolean => {
    const selected = around.pods.filter((other) => selects(pod, term, other, around));
    return selected.length === 0 ? selects(pod, term, pod, around) : selected.some((other) => isNear(other, term));
  };
  return termsOf(pod, 'podAffinity').every(isMet) ? undefined : 'its affinity asks for a pod that is not there';
}

function whyNoSpace(pod: Pod, node: Node, { pods }: Surroundings): string | undefined {
  // Pods of lower priority are ignored, because the scheduler would preempt them.
  const neighbours = pods.filter(
    ({ spec }) => spec.nodeName === node.metadata.name && (spec.priority ?? 0) >= (pod.spec.priority ?? 0),
  );
  const taken = neighbours.flatMap(hostPortsOf);
  const port = hostPortsOf(pod).find((one) => taken.some((other) => collide(one, other)));
  if (port !== undefined) return `its host port ${port.port} is taken`;
  const total: Usage = new Map();
  for (const { spec } of [pod, ...neighbours]) addUsage(total, specAmounts(spec, 'requests'));
  for (const [name, amount] of specAmounts(pod.spec, 'requests'))
    if (!amount.isZero && total.get(name)!.compare(parseQuantity(node.status?.allocatable?.[name] ?? '0')) > 0)
      return `the node has too little ${name} left for its request`;
  return undefined;
}

/** Why a pod like this one would not be scheduled to the node. Topology spread constraints and resource claims are not looked at. */
export function whyPodCannotFollow(pod: Pod, node: Node, around: Surroundings): string | undefined {
  const taint = untoleratedTaint(node.spec?.taints, pod.spec.tolerations, repellingEffects);
  if (taint !== undefined) return `it does not tolerate the taint ${taint.key}`;
  if (!nodeMatchesPod(pod, node)) return 'its node selector or node affinity does not match';
  return whyPodsForbid(pod, node, around) ?? whyNoSpace(pod, node, around);
}
