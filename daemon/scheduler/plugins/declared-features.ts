import { featuresToRun, hasFeature } from '../../apimachinery/node-features.ts';
import type { Node } from '../../apimachinery/types/core-v1.ts';
import { nodeOf } from '../cluster-event.ts';
import { rejection, type SchedulerPlugin } from '../plugin.ts';

const lacksFeatures = rejection("node(s) didn't match Pod's required features", true);

const hasAll = (node: Node | undefined, needed: ReturnType<typeof featuresToRun>): boolean =>
  node !== undefined && needed.every((feature) => hasFeature(node, feature));

/** Passes over the nodes whose kubelet would ignore a field of the pod. */
export const nodeDeclaredFeatures: SchedulerPlugin = {
  name: 'NodeDeclaredFeatures',
  weight: 0,
  interests: [{ on: ['NodeAdd', 'NodeUpdate'], hint: (pod, event) => hasAll(nodeOf(event), featuresToRun(pod)) }],
  filterFor({ pod }) {
    const needed = featuresToRun(pod.pod);
    if (needed.length === 0) return undefined;
    return { filter: ({ node }) => (hasAll(node, needed) ? undefined : lacksFeatures) };
  },
};
