import { isK3sLabel, k3sLabelAdvice } from '../../apimachinery/node-roles.ts';
import { nodeMatchesPod, nodeMatchesTerm } from '../../apimachinery/node-selector.ts';
import type { Node, NodeSelectorTerm, Pod } from '../../apimachinery/types/core-v1.ts';
import { nodeOf } from '../cluster-event.ts';
import { normalizeToMax, type Rejection, rejection, type SchedulerPlugin } from '../plugin.ts';

const mismatchText = "node(s) didn't match Pod's node affinity/selector";
const mismatch = rejection(mismatchText, true);
const conflict = rejection('pod affinity terms conflict', true);

/** Required: `nodeSelector` and node affinity must match. Preferred: nodes gain the weights of the terms they match. */
export const nodeAffinity: SchedulerPlugin = {
  name: 'NodeAffinity',
  weight: 2,
  interests: [
    {
      on: ['NodeAdd', 'NodeUpdate'],
      hint(pod, event) {
        const node = nodeOf(event);
        return node !== undefined && nodeMatchesPod(pod, node);
      },
    },
  ],
  filterFor({ pod: { pod } }) {
    if (goesAnywhere(pod)) {
      return undefined;
    }
    const required = pod.spec.affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution;
    const only = namedNodes(required?.nodeSelectorTerms);
    if (only?.size === 0) {
      return conflict;
    }
    const whyNot = mismatchOf(pod);
    return {
      filter: ({ node }) => (node === undefined ? mismatch : nodeMatchesPod(pod, node) ? undefined : whyNot(node)),
      ...(only === undefined ? {} : { only }),
    };
  },
  scorerFor({ pod: { pod } }) {
    const preferred = pod.spec.affinity?.nodeAffinity?.preferredDuringSchedulingIgnoredDuringExecution ?? [];
    if (preferred.length === 0) {
      return undefined;
    }
    return {
      score(node) {
        let score = 0;
        for (const { preference, weight } of preferred) {
          if (node.node !== undefined && nodeMatchesTerm(node.node, preference)) {
            score += weight;
          }
        }
        return score;
      },
      normalize: (scores) => normalizeToMax(scores, false),
    };
  },
};

/** The pod asks nothing of nodes. */
export function goesAnywhere({ spec }: Pod): boolean {
  return (
    spec.affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution === undefined &&
    Object.keys(spec.nodeSelector ?? {}).length === 0
  );
}

/** The rejection names Balsa's way to a label of k3s's. */
function mismatchOf({ spec }: Pod): (node: Node) => Rejection {
  const terms = spec.affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution?.nodeSelectorTerms ?? [];
  const ofTerms = terms
    .flatMap(({ matchExpressions = [] }) => matchExpressions)
    .filter(({ operator }) => operator === 'In' || operator === 'Exists')
    .map(({ key, values }) => [key, values?.[0] ?? ''] as const);
  const wanted = [...Object.entries(spec.nodeSelector ?? {}), ...ofTerms].filter(([key, value]) =>
    isK3sLabel(key, value),
  );
  if (wanted.length === 0) return () => mismatch;
  return ({ metadata }) => {
    const advice = wanted.map(([key, value]) => k3sLabelAdvice(metadata.labels, key, value)).find(Boolean);
    return advice === undefined ? mismatch : rejection(`${mismatchText} (${advice})`, true);
  };
}

/**
 * The nodes that terms name by `metadata.name`; undefined when any term names none. Pods of a DaemonSet name theirs, so
 * looking at that one instead of all makes their cost independent of the size of the cluster.
 */
function namedNodes(terms: readonly NodeSelectorTerm[] | undefined): ReadonlySet<string> | undefined {
  if (terms === undefined || terms.length === 0) {
    return undefined;
  }
  const names = new Set<string>();
  for (const term of terms) {
    let named: readonly string[] | undefined;
    for (const { key, operator, values = [] } of term.matchFields ?? []) {
      if (key === 'metadata.name' && operator === 'In') {
        named = named === undefined ? values : named.filter((name) => values.includes(name));
      }
    }
    if (named === undefined) {
      return undefined;
    }
    for (const name of named) {
      names.add(name);
    }
  }
  return names;
}
