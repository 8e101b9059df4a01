// Whether an application works, decided without `why`: its rollouts are complete, and requests reach its last tier.
import { Agent } from 'node:https';
import { setTimeout as delay } from 'node:timers/promises';
import { requestText } from '../../../daemon/transport/http/client.ts';
import { hostOf, type Manifest, type Request } from './applications.ts';
import type { Cluster } from './cluster.ts';
import type { Installation } from './installation.ts';

/** An application works once it has passed for longer than a liveness probe needs to fail. */
const holdMs = 8000;
/** It is broken once it fails and its pods have not changed for longer than the first back-off of a restart. */
const restMs = 15_000;
/** Pods that never come to rest, as on a stopped node, are given up after this. */
const limitMs = 75_000;
const pollMs = 1500;

/** `foreign`: another program has answered. */
export type Reply = 'right' | 'foreign' | 'none';

export async function send({ cluster, namespace, node }: Installation, request: Request): Promise<Reply> {
  const { to, isTls, path, program } = request;
  const service = cluster.list('services', namespace).find(({ metadata }) => `service/${metadata.name}` === to);
  const name = hostOf(request, namespace);
  const target = to.includes('/')
    ? { host: service?.spec.clusterIP, port: service?.spec.ports?.[0].port }
    : { host: node.namespace.address, port: isTls ? 443 : 80, servername: name, headers: { host: name } };
  if (target.host === undefined || target.port === undefined) return 'none';
  const agent = new Agent({ ca: cluster.certificate.cert });
  const options = { protocol: isTls ? 'https' : 'http', path, agent, timeoutMs: 6000, maxBytes: 1 << 16 } as const;
  const response = await requestText({ ...target, ...options }).catch(() => undefined);
  if (response?.code !== 200) return 'none';
  return response.text.includes(`${program} of ${namespace}:`) ? 'right' : 'foreign';
}

const isCurrent = ({ metadata, status }: Manifest): boolean => status?.observedGeneration === metadata.generation;
const allAre = (wanted: number, ...counts: (number | undefined)[]): boolean => counts.every((n = 0) => n === wanted);
const hasReplicas = ({ spec, status }: Manifest): boolean =>
  allAre(spec.replicas, status.replicas, status.updatedReplicas, status.readyReplicas);

const isDone = {
  deployments: (object) => isCurrent(object) && hasReplicas(object),
  statefulsets: (object) => isCurrent(object) && hasReplicas(object),
  daemonsets: ({ status, ...object }) =>
    isCurrent({ status, ...object }) &&
    allAre(status.desiredNumberScheduled, status.updatedNumberScheduled, status.numberReady),
  jobs: ({ metadata, status }, { lastJob }) => (lastJob ?? metadata.name) !== metadata.name || status?.succeeded > 0,
  horizontalpodautoscalers: ({ status }) =>
    !status?.conditions?.some(({ type, status }) => type === 'AbleToScale' && status === 'False'),
} satisfies Record<string, (object: Manifest, installation: Installation) => boolean>;

async function failedRequestOf(installation: Installation): Promise<string | undefined> {
  for (const request of installation.mistake.application.requests) {
    const reply = await send(installation, request);
    if (reply !== 'right') return `${request.to}${request.path} gets ${reply === 'none' ? 'no' : 'a foreign'} answer`;
  }
  return undefined;
}

/** Whether all requests get their answers, even if a rollout is stuck. */
export const isServing = async (installation: Installation): Promise<boolean> =>
  (await failedRequestOf(installation)) === undefined;

/** Returns what does not work now, or nothing. */
async function failureOf(installation: Installation): Promise<string | undefined> {
  const { cluster, namespace, lastJob } = installation;
  for (const [resource, check] of Object.entries(isDone)) {
    const object = cluster.list(resource, namespace).find((object) => !check(object, installation));
    if (object !== undefined) return `${resource}/${object.metadata.name} is not complete`;
  }
  if (lastJob && !cluster.list('jobs', namespace).some(({ metadata }) => metadata.name === lastJob))
    return `job/${lastJob} is missing`;
  return failedRequestOf(installation);
}

const statusesOf = ({ status }: Manifest): Manifest[] => [
  ...(status.initContainerStatuses ?? []),
  ...(status.containerStatuses ?? []),
];

/** Returns the pods that a node still has to start or stop. One with a warning is stuck instead. */
export function podsInFlight(cluster: Cluster, namespace?: string): Manifest[] {
  const warnings = cluster
    .list('events', namespace)
    .filter(({ type, reason }) => type === 'Warning' && reason !== 'FailedScheduling');
  const warned = new Set(warnings.map(({ involvedObject }) => involvedObject.uid));
  const isStarting = (pod: Manifest): boolean =>
    pod.spec.nodeName !== undefined &&
    pod.status.phase === 'Pending' &&
    !statusesOf(pod).some(({ state, restartCount }) => state?.running || restartCount > 0) &&
    !warned.has(pod.metadata.uid);
  return cluster
    .list('pods', namespace)
    .filter((pod) => pod.metadata.deletionTimestamp !== undefined || isStarting(pod));
}

/** Describes the pods, except for what goes on changing: crash loops, and pods that the node rejects. */
function podsOf({ cluster, namespace }: Installation) {
  const pods = cluster
    .list('pods', namespace)
    .filter(({ status }) => status.phase !== 'Failed' || status.containerStatuses);
  const stateOf = ({ restartCount, ready, started }: Manifest) =>
    restartCount > 1 ? 'loops' : [restartCount, ready, started];
  return {
    state: JSON.stringify(pods.map((pod) => [pod.metadata.uid, statusesOf(pod).map(stateOf)])),
    restarts: pods.flatMap(statusesOf).reduce((sum, { restartCount }) => sum + restartCount, 0),
    isBusy: podsInFlight(cluster, namespace).length > 0,
  };
}

/** Waits until the application works or is broken for good. Returns what is broken, or nothing. */
export async function settle(
  installation: Installation,
  { hold = holdMs, rest = restMs } = {},
): Promise<string | undefined> {
  const began = Date.now();
  let [passesSince, restsSince, last] = [Number.POSITIVE_INFINITY, began, podsOf(installation)];
  for (; ; await delay(pollMs)) {
    const failure = await failureOf(installation);
    const [now, pods] = [Date.now(), podsOf(installation)];
    if (pods.isBusy || pods.state !== last.state) restsSince = now;
    passesSince =
      failure === undefined && pods.restarts === last.restarts ? Math.min(passesSince, now) : Number.POSITIVE_INFINITY;
    last = pods;
    if (now - passesSince >= hold) return undefined;
    if (failure !== undefined && (now - restsSince >= rest || now - began > rest + limitMs)) return failure;
  }
}

/** Whether the application, which was broken, works after all. */
export const hasRecovered = async (installation: Installation): Promise<boolean> =>
  (await failureOf(installation)) === undefined && (await settle(installation)) === undefined;

/** Waits for an application without a mistake, and throws if it does not come up. */
export async function waitUntilWorking(installation: Installation): Promise<void> {
  const rest = 120_000;
  await startJobs(installation, rest);
  const failure = await settle(installation, { hold: 0, rest });
  if (failure !== undefined) throw new Error(`without a mistake, ${failure}`);
}

/** Waits until the CronJob's servers are up or stuck, and runs it. */
export async function startJobs(installation: Installation, rest = restMs): Promise<void> {
  if (!installation.mistake.right.some(({ kind }) => kind === 'CronJob')) return;
  installation.lastJob = '';
  await settle(installation, { hold: pollMs, rest });
  await installation.runCronJob();
}
