import { setTimeout as delay } from 'node:timers/promises';
import {
  Departure,
  type DrainNodeRequest,
  type DrainNodeResponse,
} from '../../../proto/generated/balsa/control/v1/nodes.ts';
import { apiError, isApiError, unlessNotFound } from '../../apimachinery/api-error.ts';
import { drainedLabel } from '../../apimachinery/balsa/drained-label.ts';
import { isNodeReady } from '../../apimachinery/conditions.ts';
import { keyOf } from '../../apimachinery/object-key.ts';
import { tolerates } from '../../apimachinery/taints.ts';
import type { Pod } from '../../apimachinery/types/core-v1.ts';
import { nodes, pods, services } from '../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../client/api-client.ts';
import { errorMessage } from '../../lib/errors.ts';
import { pollUntil } from '../../lib/retry.ts';
import { waitForSwitches } from '../../volumes/entries/control-api/index.ts';
import { DrainReplacements } from './drain-replacements.ts';
import { watchSwitchovers } from './drain-switchovers.ts';
import { type Drainer, delaysCordon, describeObstacles, obstaclesToLeaving, podsToEvict } from './node-obstacles.ts';

const retryMs = 1000;
const addressHandOverMs = 2000;
const dryRun = { dryRun: ['All'] };
const cordonTaint = { key: 'node.kubernetes.io/unschedulable', effect: 'NoSchedule' };

/** Nothing is changed before this wait ends, so a drain that fails here leaves the node in service. */
async function waitUntilNodeMayGo(drainer: Drainer, { node, seconds }: DrainNodeRequest): Promise<void> {
  const ask = async () => (await obstaclesToLeaving(drainer, node, Departure.DRAIN)).filter(delaysCordon);
  const obstacles = await pollUntil(ask, {
    intervalMs: retryMs,
    timeoutMs: seconds * 1000,
    isDone: (found) => found.length === 0,
  });
  if (obstacles.length === 0) return;
  const ways = 'Repeat the drain later or with a longer --timeout, or add --force to accept the outage';
  throw apiError('BadRequest', `${node} was not drained: ${describeObstacles(obstacles)}. ${ways}`);
}

/**
 * Waits until the node may go, cordons it, and moves its pods, as disruption budgets allow, until it has none or the time is over.
 * `left` names those that remain. It outlives its caller, who may depend on this node.
 */
export async function drain(drainer: Drainer, request: DrainNodeRequest): Promise<DrainNodeResponse> {
  const endsAt = performance.now() + request.seconds * 1000;
  if (!request.force) await waitUntilNodeMayGo(drainer, request);

  const rest = { ...request, seconds: Math.max(0, Math.ceil((endsAt - performance.now()) / 1000)) };
  const drained = await (drainer.fastFailover ? drainByReplacement(drainer, rest) : drainByEviction(drainer, rest));
  if (drained.left.length > 0) return drained;

  const unswitched = await waitForSwitches(drainer.client, request.node, Math.max(0, endsAt - performance.now()));
  return { ...drained, warnings: [...drained.warnings, ...unswitched] };
}

async function drainByEviction({ client }: Drainer, request: DrainNodeRequest): Promise<DrainNodeResponse> {
  const evictPod = await prepareEvictions(client, request);
  await client.patch(nodes, { name: request.node }, { spec: { unschedulable: true } }, { type: 'merge' });
  const evictAll = (found: readonly Pod[]) => Promise.all(found.map(evictPod));
  const { left, causes } = await moveUntilEmpty(client, request, evictAll);
  return { left, warnings: causes, replacesFirst: false };
}

/** Hands over the lead and the pool addresses first. An uncordon stops it, because replacements could then come back. */
async function drainByReplacement(drainer: Drainer, request: DrainNodeRequest): Promise<DrainNodeResponse> {
  const { client } = drainer;
  const { node: name, seconds } = request;
  const evictPod = await prepareEvictions(client, request);
  const metadata = { labels: { [drainedLabel]: 'true' } };
  await client.patch(nodes, { name }, { metadata, spec: { unschedulable: true } }, { type: 'merge' });
  const leadWarnings = await handOverLead(drainer, name);
  if (seconds > 0) await waitForAddresses(client);

  const replacements = new DrainReplacements(client, seconds);
  const replace = (pod: Pod): Promise<boolean> => {
    const mayEvict = async (): Promise<boolean> => {
      const answer = await requestEviction(client, pod, dryRun);
      return answer === 'granted' || (request.force && isHeldByNode(answer));
    };
    return replacements.replace(pod, mayEvict);
  };
  const movePods = async (found: readonly Pod[]): Promise<void> => {
    const node = await client.get(nodes, { name });
    if (node.spec?.unschedulable !== true)
      throw apiError('BadRequest', `${name} was uncordoned, so its drain has stopped`);

    // Which pods go last depends on the replacements, so those are requested first.
    const unreplaced: Pod[] = [];
    const replacing = await Promise.allSettled(found.map(async (pod) => (await replace(pod)) || unreplaced.push(pod)));
    const evictIfDue = async (pod: Pod): Promise<void> => {
      if (await replacements.goesLast(pod, found)) return;
      if (await evictPod(pod)) replacements.noteEviction(pod);
    };
    const evicting = await Promise.allSettled(unreplaced.map(evictIfDue));
    for (const result of [...replacing, ...evicting]) if (result.status === 'rejected') throw result.reason;
  };
  try {
    const { left, causes } = await moveUntilEmpty(client, request, movePods);
    return { left, warnings: [...leadWarnings, ...replacements.warnings, ...causes], replacesFirst: true };
  } finally {
    await replacements.withdraw(await podsToEvict(client, name));
  }
}

/** Calls `move` repeatedly with the node's pods that are not stopping yet. */
async function moveUntilEmpty(
  client: ApiClient,
  { node, seconds }: DrainNodeRequest,
  move: (found: readonly Pod[]) => Promise<unknown>,
): Promise<{ left: string[]; causes: string[] }> {
  const left = await pollUntil(() => podsToEvict(client, node), {
    intervalMs: retryMs,
    timeoutMs: seconds * 1000,
    isDone: (found) => found.length === 0,
    onPending: (found) => move(found.filter(({ metadata }) => metadata.deletionTimestamp === undefined)),
  });
  const causes = await Promise.all(left.map(async (pod) => `pod ${keyOf(pod)} ${await whyLeft(client, pod)}`));
  return { left: left.map(keyOf), causes };
}

async function whyLeft(client: ApiClient, pod: Pod): Promise<string> {
  const isStopping = pod.metadata.deletionTimestamp !== undefined;
  const answer = isStopping ? 'granted' : await requestEviction(client, pod, dryRun);
  if (answer === 'heldByBudget') return 'is held by a PodDisruptionBudget';
  if (answer === 'heldByVolume') return 'waits until its replicated volume can switch nodes: see balsactl volume list';
  if (answer === 'heldByQuorum') return 'waits until the quorum can do without its node: see balsactl status';
  if (pod.spec.tolerations?.some((one) => tolerates(one, cordonTaint)))
    return 'tolerates the cordon, so such pods can come back to the node';
  return isStopping ? 'is still terminating' : 'needs more time to move';
}

/** Gives the lead to a server that is in service, if the node has it. Returns a warning for each that did not take it. */
async function handOverLead({ client, store }: Drainer, name: string): Promise<string[]> {
  const { leader } = await store.store.status();
  const members = await store.store.members();
  if (members.find(({ id }) => id === leader)?.name !== name) return [];

  const warnings: string[] = [];
  for (const heir of members.filter(({ id, isLearner, name }) => id !== leader && !isLearner && name)) {
    const node = await unlessNotFound(client.get(nodes, { name: heir.name }));
    if (node !== undefined && (node.spec?.unschedulable === true || !isNodeReady(node))) continue;
    try {
      await store.moveLeader(heir.id);
      break;
    } catch (error) {
      warnings.push(`${heir.name} did not take the lead from ${name}: ${errorMessage(error)}`);
    }
  }
  return warnings;
}

/** Pool addresses leave a drained node by themselves. The API does not say which node holds one. */
async function waitForAddresses(client: ApiClient): Promise<void> {
  const { items } = await client.list(services, { fieldSelector: 'spec.type=LoadBalancer' });
  if (items.length > 0) await delay(addressHandOverMs);
}

type EvictionAnswer = 'granted' | 'gone' | 'heldByBudget' | 'heldByVolume' | 'heldByQuorum';

/** The API asks the budget first, so the budget allows the eviction of such a pod. */
const isHeldByNode = (answer: EvictionAnswer): boolean => answer === 'heldByVolume' || answer === 'heldByQuorum';

async function requestEviction(
  client: ApiClient,
  { metadata }: Pod,
  deleteOptions?: typeof dryRun,
): Promise<EvictionAnswer> {
  const { namespace = '', name = '' } = metadata;
  const eviction = { apiVersion: 'policy/v1', kind: 'Eviction', metadata: { namespace, name }, deleteOptions };
  try {
    await client.createSubresource(pods, { namespace, name }, 'eviction', eviction);
    return 'granted';
  } catch (error) {
    if (isApiError(error, 'NotFound')) return 'gone';
    if (!isApiError(error, 'TooManyRequests')) throw error;
    const reason = error.status.details?.causes?.[0]?.reason;
    if (reason === 'Quorum') return 'heldByQuorum';
    return reason === 'ReplicatedVolume' ? 'heldByVolume' : 'heldByBudget';
  }
}

/** Call this just before the cordon. Returns an `evict` that spares a primary during its switchover. */
async function prepareEvictions(client: ApiClient, request: DrainNodeRequest): Promise<(pod: Pod) => Promise<boolean>> {
  const awaitsSwitchover = await watchSwitchovers(client, request);
  return async (pod) => !(await awaitsSwitchover(pod)) && evict(client, pod, request);
}

/** Returns whether the pod is stopping now. A pod that is held is asked again as long as there is time. */
async function evict(client: ApiClient, pod: Pod, { force }: DrainNodeRequest): Promise<boolean> {
  const answer = await requestEviction(client, pod);
  if (!isHeldByNode(answer) || !force) return answer === 'granted';

  const { namespace, name = '', uid } = pod.metadata;
  await unlessNotFound(client.delete(pods, { namespace, name }, { preconditions: { uid } }));
  return true;
}
