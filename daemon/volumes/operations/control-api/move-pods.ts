import { apiError, unlessNotFound } from '../../../apimachinery/api-error.ts';
import { whyPodStays } from '../../../apimachinery/claim-users.ts';
import { keyOf } from '../../../apimachinery/object-key.ts';
import { controllerOf } from '../../../apimachinery/owner-reference.ts';
import type { Node, Pod } from '../../../apimachinery/types/core-v1.ts';
import { namespaces, nodes, replicasets, statefulsets } from '../../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../../client/api-client.ts';
import { whyPodCannotFollow } from '../rules/move-target.ts';

export const cannotRun = (pod: Pod, node: Node, why: string): Error =>
  apiError('BadRequest', `pod ${keyOf(pod)} could not run on node ${node.metadata.name}: ${why}`);

/**
 * Returns the `nodeName` in the pod template of the pod's controller. The pod's own `nodeName` would not do, because
 * the scheduler sets that too.
 */
async function pinnedNodeOf(client: ApiClient, pod: Pod): Promise<string | undefined> {
  const { kind, name = '' } = controllerOf(pod) ?? {};
  const key = { namespace: pod.metadata.namespace ?? '', name };
  if (kind === 'ReplicaSet') return (await unlessNotFound(client.get(replicasets, key)))?.spec.template?.spec?.nodeName;
  if (kind === 'StatefulSet')
    return (await unlessNotFound(client.get(statefulsets, key)))?.spec.template.spec?.nodeName;
  return undefined;
}

/**
 * Rejects unless each of the `moving` pods may be stopped, and would then fit on `node` beside the other moving pods.
 * `all` is every pod of the cluster that has not finished.
 */
export async function requirePodsFollow(
  client: ApiClient,
  { moving, all, node, force }: { moving: ReadonlySet<Pod>; all: readonly Pod[]; node: Node; force: boolean },
): Promise<void> {
  if (moving.size === 0) return;
  const around = {
    pods: all.filter((pod) => pod.spec.nodeName && !pod.metadata.deletionTimestamp && !moving.has(pod)),
    nodes: new Map((await client.list(nodes)).items.map((one) => [keyOf(one), one])),
    namespaces: new Map((await client.list(namespaces)).items.map((one) => [keyOf(one), one])),
  };
  const returning: Pod[] = [];
  for (const pod of moving) {
    const stays = pod.spec.nodeName ? whyPodStays(pod) : undefined;
    if (stays !== undefined && !force) throw apiError('BadRequest', stays);
    if (stays !== undefined || pod.metadata.deletionTimestamp !== undefined) continue;
    const pinned = await pinnedNodeOf(client, pod);
    if (pinned && pinned !== node.metadata.name) throw cannotRun(pod, node, `its template has the nodeName ${pinned}`);
    returning.push({ ...pod, spec: { ...pod.spec, nodeName: keyOf(node) } });
  }
  for (const pod of returning) {
    const pods = [...around.pods, ...returning.filter((other) => other !== pod)];
    const problem = whyPodCannotFollow(pod, node, { ...around, pods });
    if (problem !== undefined) throw cannotRun(pod, node, problem);
  }
}
