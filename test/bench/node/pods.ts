import type { Pod } from '../../../daemon/apimachinery/types/core-v1.ts';
import { deployments, pods } from '../../../daemon/apimachinery/types/resources.ts';
import type { ApiClient } from '../../../daemon/client/api-client.ts';
import { eventually } from '../../../daemon/lib/testing/eventually.ts';

const namespace = 'default';
const name = 'bench';
const timeoutMs = 300_000;
export const probePeriodSeconds = 5;

const isReady = ({ status }: Pod): boolean =>
  status?.conditions?.some(({ type, status }) => type === 'Ready' && status === 'True') === true;

/** Creates a Deployment of probed web servers. Returns the seconds until all are Ready, and adds their UIDs to `uids`. */
export async function startPods(client: ApiClient, replicas: number, uids: Set<string>): Promise<number> {
  const { metadata } = await client.list(pods, { namespace });
  const labels = { app: name };
  const container = {
    name: 'main',
    image: 'balsa.local/demo:v1',
    // A readiness probe would add its period to the time to Ready. No pod is restarted for being slow.
    livenessProbe: { httpGet: { path: '/', port: 8080 }, periodSeconds: probePeriodSeconds, failureThreshold: 100 },
  };
  const template = { metadata: { labels }, spec: { terminationGracePeriodSeconds: 1, containers: [container] } };
  const began = performance.now();
  await client.create(deployments, {
    metadata: { namespace, name },
    spec: { replicas, selector: { matchLabels: labels }, template },
  });
  const ready = new Set<string>();
  const options = {
    namespace,
    resourceVersion: metadata?.resourceVersion ?? '',
    signal: AbortSignal.timeout(timeoutMs),
  };
  for await (const event of client.watch(pods, options)) {
    if (event.type === 'ERROR') throw new Error(`the watch of pods failed: ${event.object.message}`);
    const uid = event.object.metadata?.uid ?? '';
    uids.add(uid);
    if (isReady(event.object)) ready.add(uid);
    if (ready.size === replicas) return (performance.now() - began) / 1000;
  }
  throw new Error(`only ${ready.size} of ${replicas} pods became Ready`);
}

/** Deletes the Deployment and resolves when the node has removed its pods. */
export async function removePods(client: ApiClient): Promise<void> {
  await client.delete(deployments, { namespace, name }, { propagationPolicy: 'Background' });
  await eventually(
    'the pods are gone',
    async () => (await client.list(pods, { namespace })).items.length === 0,
    timeoutMs,
  );
}
