// Gives the new nodes the labels and taints that users put on their predecessors.
import { status } from '@grpc/grpc-js';
import type { Node, Taint } from '../../../daemon/apimachinery/types/core-v1.ts';
import { nodes } from '../../../daemon/apimachinery/types/resources.ts';
import { type ClusterExport, objectsOf } from '../export-file.ts';
import type { Notes } from './notes.ts';
import { retrying, type Target } from './target.ts';

/** From the old nodes' names to the new ones'. */
type Successors = ReadonlyMap<string, string>;

/** Set by the kubelet or the distribution. */
const systemLabels =
  /^(kubernetes\.io\/|beta\.kubernetes\.io\/|node\.kubernetes\.io\/(instance-type|microk8s-)|node-role\.kubernetes\.io\/(control-plane|master|etcd)$|([\w.-]+\.)?(k3s\.io|k0sproject\.io|microk8s\.io)\/)/;
const systemTaints = /^node\.(cloudprovider\.)?kubernetes\.io\//;

const isSameTaint = (one: Taint, other: Taint): boolean => one.key === other.key && one.effect === other.effect;

/** What users set on `old` and `node` lacks. */
function missingOn(node: Node | undefined, old: Node): { labels: [string, string][]; taints: Taint[] } {
  return {
    labels: Object.entries(old.metadata.labels ?? {}).filter(
      ([key]) => !systemLabels.test(key) && node?.metadata.labels?.[key] === undefined,
    ),
    taints: (old.spec?.taints ?? []).filter(
      (taint) => !systemTaints.test(taint.key) && !node?.spec?.taints?.some((other) => isSameTaint(taint, other)),
    ),
  };
}

async function patchNodes(
  target: Target,
  exported: ClusterExport,
  successors: Successors,
  notes: Notes,
): Promise<void> {
  const present = new Map((await target.list<Node>(nodes)).map((node) => [node.metadata.name, node]));
  for (const old of objectsOf(exported, nodes)) {
    const node = present.get(successors.get(old.metadata.name ?? ''));
    const { labels, taints } = missingOn(node, old);
    if (labels.length + taints.length === 0) continue;
    if (node === undefined) {
      const flags = [
        ...labels.map(([key, value]) => `label ${key}=${value}`),
        ...taints.map(({ key, value = '', effect }) => `taint ${key}=${value}:${effect}`),
      ];
      const text = 'The new cluster has no nodes of these names. Give their successors what pods may select';
      notes.add(text, `${old.metadata.name}: ${flags.join(', ')}`);
      continue;
    }
    const metadata = { resourceVersion: node.metadata.resourceVersion, labels: Object.fromEntries(labels) };
    await target.patch(nodes, node, { metadata, spec: { taints: [...(node.spec?.taints ?? []), ...taints] } });
  }
}

/** A kubelet's write may come between the list and a patch. */
export const copyNodeSettings = (
  target: Target,
  exported: ClusterExport,
  successors: Successors,
  notes: Notes,
): Promise<void> => retrying(() => patchNodes(target, exported, successors, notes), status.ABORTED);
