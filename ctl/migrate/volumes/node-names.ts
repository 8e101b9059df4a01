// Which node of the new cluster takes the place of an old one.
import type { Node, NodeSelectorRequirement, PersistentVolume } from '../../../daemon/apimachinery/types/core-v1.ts';
import { UsageError } from '../../command-line/usage-error.ts';

export const hostnameLabel = 'kubernetes.io/hostname';

/**
 * From old names to new ones: as `pairs` of `--node` say, else the same name, else one node for one node. An old node without a
 * successor has no entry.
 */
export function mapNodes(
  oldNames: readonly string[],
  newNames: readonly string[],
  pairs: readonly string[] = [],
): Map<string, string> {
  const onlyNew = oldNames.length === 1 && newNames.length === 1 ? newNames[0] : undefined;
  const mapping = new Map<string, string>();
  for (const name of oldNames) {
    const successor = newNames.includes(name) ? name : onlyNew;
    if (successor !== undefined) mapping.set(name, successor);
  }
  for (const pair of pairs) {
    const [, from, to] = /^([^=]+)=([^=]+)$/.exec(pair) ?? [];
    if (from === undefined || to === undefined) throw new UsageError(`--node ${pair}: write <old node>=<new node>`);
    if (!oldNames.includes(from))
      throw new UsageError(`--node ${pair}: the old cluster's nodes are ${oldNames.join(', ')}`);
    if (!newNames.includes(to))
      throw new UsageError(`--node ${pair}: this cluster's nodes are ${newNames.join(', ')}; join ${to} first`);
    mapping.set(from, to);
  }
  return mapping;
}

/** The volume with the new nodes' names in its affinity. */
export function withNewNodes(
  volume: PersistentVolume,
  oldNodes: readonly Node[],
  mapping: ReadonlyMap<string, string>,
): PersistentVolume {
  const terms = volume.spec.nodeAffinity?.required?.nodeSelectorTerms;
  if (terms === undefined) return volume;
  const nameOf = (host: string): string =>
    oldNodes.find(({ metadata }) => metadata.labels?.[hostnameLabel] === host)?.metadata.name ?? host;
  const renamed = (requirement: NodeSelectorRequirement): NodeSelectorRequirement =>
    requirement.values !== undefined && [hostnameLabel, 'metadata.name'].includes(requirement.key)
      ? { ...requirement, values: requirement.values.map((value) => mapping.get(nameOf(value)) ?? value) }
      : requirement;
  const nodeSelectorTerms = terms.map(({ matchExpressions, matchFields }) => ({
    ...(matchExpressions && { matchExpressions: matchExpressions.map(renamed) }),
    ...(matchFields && { matchFields: matchFields.map(renamed) }),
  }));
  return { ...volume, spec: { ...volume.spec, nodeAffinity: { required: { nodeSelectorTerms } } } };
}
