import { workload } from '../../../daemon/apimachinery/testing/objects.ts';
import type { Pod } from '../../../daemon/apimachinery/types/core-v1.ts';
import { deployments, namespaces, pods, serviceaccounts } from '../../../daemon/apimachinery/types/resources.ts';
import type { ApiClient } from '../../../daemon/client/api-client.ts';
import { eventually } from '../../../daemon/lib/testing/eventually.ts';

const name = 'bench';
const applying = { type: 'apply', fieldManager: name } as const;
const timeoutMs = 300_000;
export const probePeriodSeconds = 5;

const isReady = ({ status }: Pod): boolean =>
  status?.conditions?.some(({ type, status }) => type === 'Ready' && status === 'True') === true;

export interface PodLoad {
  readonly count: number;
  /** The pods are spread over this many, with one Deployment in each. */
  readonly namespaces: number;
}

/** Creates probed web servers. Returns the seconds until all are Ready, and adds their UIDs to `uids`. */
export async function startPods(client: ApiClient, load: PodLoad, uids: Set<string>): Promise<number> {
  const { count } = load;
  const names = Array.from({ length: Math.min(load.namespaces, count) }, (_, index) => `${name}-${index}`);
  for (const namespace of names) {
    const object = { apiVersion: 'v1', kind: 'Namespace', metadata: { name: namespace } };
    await client.patch(namespaces, { name: namespace }, object, applying);
    await eventually(`${namespace} takes pods`, () => client.get(serviceaccounts, { namespace, name: 'default' }));
  }
  const { metadata } = await client.list(pods);
  // A readiness probe would add its period to the time to Ready. No pod is restarted for being slow.
  const livenessProbe = {
    httpGet: { path: '/', port: 8080 },
    periodSeconds: probePeriodSeconds,
    failureThreshold: 100,
  };
  const pod = { image: 'balsa.local/demo:v1', terminationGracePeriodSeconds: 1, container: { livenessProbe } };
  const began = performance.now();
  for (const [index, namespace] of names.entries()) {
    const replicas = Math.floor((count + index) / names.length);
    await client.create(deployments, { ...workload(name, { replicas }, pod), metadata: { namespace, name } });
  }
  const ready = new Set<string>();
  const options = {
    resourceVersion: metadata?.resourceVersion ?? '',
    signal: AbortSignal.timeout(timeoutMs),
  };
  for await (const event of client.watch(pods, options)) {
    if (event.type === 'ERROR') throw new Error(`the watch of pods failed: ${event.object.message}`);
    const uid = event.object.metadata?.uid ?? '';
    uids.add(uid);
    if (isReady(event.object)) ready.add(uid);
    if (ready.size === count) return (performance.now() - began) / 1000;
  }
  throw new Error(`only ${ready.size} of ${count} pods became Ready`);
}

/** Deletes the Deployments, and resolves when the node has removed their pods. */
export async function removePods(client: ApiClient): Promise<void> {
  for (const { metadata } of (await client.list(deployments)).items)
    await client.delete(deployments, { namespace: metadata.namespace, name }, { propagationPolicy: 'Background' });
  await eventually('the pods are gone', async () => (await client.list(pods)).items.length === 0, timeoutMs);
}
