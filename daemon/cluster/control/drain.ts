import { isApiError } from '../../apimachinery/api-error.ts';
import { staysWithNode } from '../../apimachinery/balsa/pod-losses.ts';
import type { Pod } from '../../apimachinery/types/core-v1.ts';
import { nodes, pods } from '../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../client/api-client.ts';
import { pollUntil } from '../../lib/retry.ts';

const retryMs = 1000;

export async function podsToEvict(client: ApiClient, node: string): Promise<Pod[]> {
  const { items } = await client.list(pods, { fieldSelector: `spec.nodeName=${node}` });
  return items.filter((pod) => !staysWithNode(pod));
}

/**
 * Keeps new pods away from a node and evicts those it has, as disruption budgets allow, until it has none or the time is over.
 * Resolves with the names of those that are left.
 */
export async function drain(client: ApiClient, node: string, seconds: number): Promise<readonly string[]> {
  await client.patch(nodes, { name: node }, { spec: { unschedulable: true } }, { type: 'merge' });
  const left = await pollUntil(() => podsToEvict(client, node), {
    intervalMs: retryMs,
    timeoutMs: seconds * 1000,
    isDone: (found) => found.length === 0,
    onPending: (found) => Promise.all(found.map((pod) => evict(client, pod))),
  });
  return left.map(({ metadata }) => `${metadata.namespace}/${metadata.name}`);
}

async function evict(client: ApiClient, { metadata }: Pod): Promise<void> {
  if (metadata.deletionTimestamp !== undefined) return;
  const { namespace = '', name = '' } = metadata;
  const eviction = { apiVersion: 'policy/v1', kind: 'Eviction', metadata: { namespace, name } };
  try {
    await client.createSubresource(pods, { namespace, name }, 'eviction', eviction);
  } catch (error) {
    // Gone meanwhile, or held by a budget: asked again as long as there is time.
    if (!isApiError(error, 'NotFound') && !isApiError(error, 'TooManyRequests')) throw error;
  }
}
