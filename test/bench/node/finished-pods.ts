// Deletes a Job with many finished pods, and starts a new pod while the node removes them.
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { jobs, pods } from '../../../daemon/apimachinery/types/resources.ts';
import type { ApiClient } from '../../../daemon/client/api-client.ts';
import { connectRuntime } from '../../../daemon/kubelet/runtime/cri.ts';
import { eventually } from '../../../daemon/lib/testing/eventually.ts';
import { removePods, startPods } from './pods.ts';

const job = { namespace: 'default', name: 'finished' };
const timeoutMs = 900_000;

export interface NodeUnderTest {
  readonly client: ApiClient;
  readonly dataDir: string;
  readonly runtimeSocket: string;
  /** Gets the UID of each pod that is created. */
  readonly uids: Set<string>;
}

const startOnePod = ({ client, uids }: NodeUnderTest): Promise<number> =>
  startPods(client, { count: 1, namespaces: 1 }, uids);

async function usualStartSeconds(node: NodeUnderTest): Promise<number> {
  const seconds: number[] = [];
  for (let round = 0; round < 3; round++) {
    seconds.push(await startOnePod(node));
    await removePods(node.client);
  }
  return seconds.sort((a, b) => a - b)[1]!;
}

/** Returns the UIDs of the Job's pods. */
async function runJob(client: ApiClient, completions: number): Promise<Set<string>> {
  const containers = [{ name: 'main', image: 'balsa.local/demo:v1', command: ['sh', '-c', 'true'] }];
  const template = { spec: { restartPolicy: 'Never', containers } };
  await client.create(jobs, { metadata: job, spec: { completions, parallelism: 20, template } });
  const isComplete = async () => (await client.get(jobs, job)).status?.completionTime !== undefined;
  await eventually('the Job is complete', isComplete, timeoutMs);
  return new Set((await client.list(pods)).items.map(({ metadata }) => metadata.uid ?? ''));
}

/** Returns the figures by the row's title. The node must have no pods. */
export async function measureRemoval(node: NodeUnderTest, count: number): Promise<[string, number][]> {
  const { client, dataDir, runtimeSocket, uids } = node;
  const usualSeconds = await usualStartSeconds(node);
  const finished = await runJob(client, count);
  for (const uid of finished) uids.add(uid);

  const runtime = connectRuntime(`unix://${runtimeSocket}`);
  const began = performance.now();
  const secondsUntilGone = async (what: string, list: () => Promise<(string | undefined)[]>): Promise<number> => {
    const isGone = async () => !(await list()).some((uid) => finished.has(uid ?? ''));
    await eventually(`the ${what} are gone`, isGone, timeoutMs, 199);
    return (performance.now() - began) / 1000;
  };
  const objects = async () =>
    (await client.list(pods, { namespace: job.namespace, metadataOnly: true })).items.map((pod) => pod.metadata.uid);
  const startMeanwhile = async (): Promise<number> => {
    await eventually('the deletion is under way', async () => (await objects()).length < 0.9 * count, timeoutMs, 50);
    return startOnePod(node);
  };

  await client.delete(jobs, job, { propagationPolicy: 'Background' });
  const [startSeconds, ...gone] = await Promise.all([
    startMeanwhile(),
    secondsUntilGone('objects', objects),
    secondsUntilGone('sandboxes', async () => (await runtime.listPodSandboxes()).map(({ metadata }) => metadata?.uid)),
    secondsUntilGone('directories', async () => readdirSync(join(dataDir, 'kubelet/pods'))),
  ]).finally(() => runtime.close());
  await removePods(client);

  const title = `${count} finished pods`;
  return [
    ...['objects', 'sandboxes', 'directories'].map((what, index): [string, number] => [
      `${title}, their ${what} gone, s`,
      gone[index]!,
    ]),
    [`${title}, all gone, s`, Math.max(...gone)],
    ['a new pod to Ready, s', usualSeconds],
    ['the same during that removal, s', startSeconds],
    ['that as a multiple of its usual time', startSeconds / usualSeconds],
  ];
}
