import { isApiError } from '../../apimachinery/api-error.ts';
import { parseDuration } from '../../apimachinery/duration.ts';
import { milliOf } from '../../apimachinery/quantity.ts';
import type { KubernetesObject, ObjectList, Resource } from '../../apimachinery/resource.ts';
import { parseTime } from '../../apimachinery/time.ts';
import type { ApiClient, ListOptions } from '../../client/api-client.ts';
import { errorMessage } from '../../lib/errors.ts';

interface PodMetricsObject extends KubernetesObject {
  timestamp?: string;
  window?: string;
  containers?: { name: string; usage?: Record<string, string> }[];
}

/** Served by whatever measures pods; it need not be there. */
export const podMetricsResource: Resource<PodMetricsObject> = {
  group: 'metrics.k8s.io',
  version: 'v1beta1',
  resource: 'pods',
  kind: 'PodMetrics',
  namespaced: true,
  verbs: ['get', 'list'],
  subresources: [],
  definition: '',
};

/** v1beta1 comes first, because a metrics server of the user's may have taken over only that version. */
async function listPodMetrics(client: ApiClient, options: ListOptions): Promise<ObjectList<PodMetricsObject>> {
  try {
    return await client.list(podMetricsResource, options);
  } catch (error) {
    if (!isApiError(error, 'NotFound')) throw error;
    return client.list({ ...podMetricsResource, version: 'v1' }, options);
  }
}

/** Thousandths of the resource's unit used, by pod name. */
export type PodUsage = Map<string, number>;

/**
 * Returns the selected pods' usage of a resource, in all containers or in one. Without metrics it throws, with the
 * message for the autoscaler's conditions.
 */
export async function podUsage(
  client: ApiClient,
  namespace: string,
  labelSelector: string,
  resource: string,
  container: string | undefined,
): Promise<{ usage: PodUsage; measuredSince: Map<string, number> }> {
  let items: PodMetricsObject[];
  try {
    ({ items } = await listPodMetrics(client, { namespace, labelSelector }));
  } catch (error) {
    const reason = isApiError(error, 'NotFound')
      ? 'the server could not find the requested resource (get pods.metrics.k8s.io)'
      : errorMessage(error);
    throw new Error(
      `unable to get metrics for resource ${resource}: unable to fetch metrics from resource metrics API: ${reason}`,
    );
  }
  if (items.length === 0) {
    throw new Error(`unable to get metrics for resource ${resource}: no metrics returned from resource metrics API`);
  }
  const usage: PodUsage = new Map();
  const measuredSince = new Map<string, number>();
  for (const { metadata, containers, timestamp, window = '' } of items) {
    const end = parseTime(timestamp);
    if (end !== undefined) measuredSince.set(metadata?.name ?? '', end - (parseDuration(window) ?? 0));
    const measured = (containers ?? []).filter(({ name }) => container === undefined || name === container);
    // A pod of which one container is not measured yet says too little.
    if (measured.length === 0 || measured.some((entry) => entry.usage?.[resource] === undefined)) continue;
    usage.set(
      metadata?.name ?? '',
      measured.reduce((sum, entry) => sum + milliOf(entry.usage?.[resource]), 0),
    );
  }
  return { usage, measuredSince };
}
