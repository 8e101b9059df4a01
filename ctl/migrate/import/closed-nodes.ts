import { isPodTerminal } from '../../../daemon/apimachinery/conditions.ts';
import { tolerates } from '../../../daemon/apimachinery/taints.ts';
import type { Node, Pod } from '../../../daemon/apimachinery/types/core-v1.ts';
import { taintsOfUsers } from '../node-settings.ts';

const cordon = { key: 'node.kubernetes.io/unschedulable', effect: 'NoSchedule' };

/** Whether the pod's node was cordoned or tainted after the pod came. The scheduler would not put the pod there again. */
export function runsOnClosedNode(pod: Pod, nodes: readonly Node[]): boolean {
  const node = nodes.find(({ metadata }) => metadata.name === pod.spec.nodeName);
  if (node === undefined || isPodTerminal(pod)) return false;
  return [...taintsOfUsers(node), ...(node.spec?.unschedulable ? [cordon] : [])].some(
    (taint) => taint.effect === 'NoSchedule' && !pod.spec.tolerations?.some((one) => tolerates(one, taint)),
  );
}
