// The one answer to "may this node go now?". Drains, upgrades, removals, the playbooks and the eviction API wait for it.
//
// A departure is held up only by what it takes away. A restart of balsad leaves the pods and DRBD running, so it needs
// only the quorum. A drain also takes the pods away for a while. A removal takes the node's copies for good, and leaves
// fewer servers, which need a smaller majority. A reboot cannot be refused, so it waits only for what may pass by itself.
import { Departure, type NodeObstacle } from '../../../proto/generated/balsa/control/v1/nodes.ts';
import { staysWithNode } from '../../apimachinery/balsa/pod-losses.ts';
import { findCondition, isPodReady } from '../../apimachinery/conditions.ts';
import { labelSelectorMatcher } from '../../apimachinery/label-selector.ts';
import { keyOf } from '../../apimachinery/object-key.ts';
import type { Pod } from '../../apimachinery/types/core-v1.ts';
import type { PodDisruptionBudget } from '../../apimachinery/types/policy-v1.ts';
import { nodes, persistentvolumes, poddisruptionbudgets, pods } from '../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../client/api-client.ts';
import { type ClusterStore, isExternal } from '../../external-etcd/cluster-store.ts';
import { lookupIn } from '../../volumes/replication/rules/copy-health.ts';
import { whyVolumeNeedsNode, whyVolumeNeedsStandby } from '../../volumes/replication/rules/departure.ts';
import { isReplacedWithinBudget } from './drain-replacements.ts';

export interface Drainer {
  /** May do everything. */
  readonly client: ApiClient;
  readonly store: ClusterStore;
  readonly fastFailover: boolean;
}

export async function podsToEvict(client: ApiClient, node: string): Promise<Pod[]> {
  const { items } = await client.list(pods, { fieldSelector: `spec.nodeName=${node}` });
  return items.filter((pod) => !staysWithNode(pod));
}

/**
 * A server counts as up if the leader hears from it after this call has begun. A Node would tell too late, and a server
 * that runs no pods has none. One or two servers lose their quorum with any server, so waiting cannot help them.
 */
export async function whyQuorumNeeds(
  store: ClusterStore,
  name: string,
  departure: Departure,
): Promise<string | undefined> {
  if (isExternal(store)) return undefined;
  const voters = (await store.store.members()).filter(({ isLearner }) => !isLearner);
  const others = voters.filter((voter) => voter.name !== name);
  if (voters.length < 3 || others.length === voters.length) return undefined;

  const votersAfterwards = departure === Departure.REMOVAL ? others : voters;
  const majority = Math.floor(votersAfterwards.length / 2) + 1;
  const otherIds = others.map(({ id }) => id);
  const up = await store.membership.heardFrom(otherIds, majority);
  if (up.size >= majority) return undefined;

  const down = others.filter(({ id }) => !up.has(id)).map((voter) => voter.name || voter.id.toString(16));
  const [only] = down;
  const wayOut = `if one is lost for good, run balsactl node remove ${down.length === 1 ? only : '<server>'}`;
  return `the cluster would lose its quorum without ${name}, because these servers are down: ${down.join(', ')} (${wayOut})`;
}

async function whyVolumesNeed(client: ApiClient, name: string, departure: Departure): Promise<string[]> {
  const [{ items: all }, { items: volumes }] = await Promise.all([
    client.list(nodes),
    client.list(persistentvolumes, { skipUnreadable: true }),
  ]);
  const nodeNamed = lookupIn(all);
  const rules = departure === Departure.REMOVAL ? [whyVolumeNeedsNode, whyVolumeNeedsStandby] : [whyVolumeNeedsNode];
  return volumes.flatMap((volume) => rules.flatMap((whyNeeded) => whyNeeded(volume, name, nodeNamed) ?? []));
}

/** A pod that a drain replaces before it stops takes nothing from its budget. */
async function whyBudgetNeeds(
  { client, fastFailover }: Drainer,
  budget: PodDisruptionBudget,
  leaving: readonly Pod[],
): Promise<string | undefined> {
  const selector = labelSelectorMatcher(budget.spec?.selector);
  const covered = leaving.filter(
    ({ metadata }) => metadata.namespace === budget.metadata.namespace && selector.matches(metadata.labels),
  );
  const allowed = budget.status?.disruptionsAllowed ?? 0;
  if (covered.length <= allowed) return undefined;

  const evicted: string[] = [];
  for (const pod of covered)
    if (!fastFailover || !(await isReplacedWithinBudget(client, pod, allowed))) evicted.push(keyOf(pod));
  if (evicted.length <= allowed) return undefined;
  return `PodDisruptionBudget ${keyOf(budget)} allows the eviction of ${allowed || 'none'} of these pods: ${evicted.join(', ')}`;
}

/** A budget whose pods are all healthy will never allow more than it does now. */
const awaitsPods = ({ status }: PodDisruptionBudget): boolean =>
  (status?.currentHealthy ?? 0) < (status?.expectedPods ?? 0);

/** How long the pods of a node that went down or came back may take to be ready again. */
const recoveryMs = 10 * 60_000;

/**
 * A reboot waits for a budget only while the cluster recovers from another node's absence. At any other time the missing
 * pod is simply broken, and the user of any namespace could delay every reboot with a pod that never gets ready.
 */
async function isAnotherNodeRecovering(client: ApiClient, name: string): Promise<boolean> {
  const { items } = await client.list(nodes);
  return items.some(({ metadata, status }) => {
    const changedAt = Date.parse(findCondition(status?.conditions, 'Ready')?.lastTransitionTime ?? '');
    return metadata.name !== name && Math.abs(Date.now() - changedAt) < recoveryMs;
  });
}

async function whyBudgetsNeed(drainer: Drainer, name: string, departure: Departure): Promise<string[]> {
  const { items } = await drainer.client.list(poddisruptionbudgets, { skipUnreadable: true });
  const budgets = departure === Departure.REBOOT ? items.filter(awaitsPods) : items;
  if (budgets.length === 0) return [];
  if (departure === Departure.REBOOT && !(await isAnotherNodeRecovering(drainer.client, name))) return [];

  const onNode = await podsToEvict(drainer.client, name);
  const serving = onNode.filter((pod) => isPodReady(pod) && pod.metadata.deletionTimestamp === undefined);
  const messages = await Promise.all(budgets.map((budget) => whyBudgetNeeds(drainer, budget, serving)));
  return messages.flatMap((message) => message ?? []);
}

/** Returns what needs the node now. */
export async function obstaclesToLeaving(
  drainer: Drainer,
  name: string,
  departure: Departure,
): Promise<NodeObstacle[]> {
  const ofQuorum = await whyQuorumNeeds(drainer.store, name, departure);
  const obstacles = ofQuorum === undefined ? [] : [{ reason: 'Quorum', message: ofQuorum }];
  if (departure === Departure.RESTART) return obstacles;

  // A node that shuts down asks the same rule itself.
  const ofVolumes = departure === Departure.REBOOT ? [] : await whyVolumesNeed(drainer.client, name, departure);
  for (const message of ofVolumes) obstacles.push({ reason: 'ReplicatedVolume', message });
  for (const message of await whyBudgetsNeed(drainer, name, departure))
    obstacles.push({ reason: 'DisruptionBudget', message });
  return obstacles;
}

/**
 * Whether a drain waits for the obstacle before it cordons the node. It waits for a budget only afterwards, with each
 * eviction: an operator may free its budget only when it sees the cordon, and the other pods can move meanwhile.
 */
export const delaysCordon = ({ reason }: NodeObstacle): boolean => reason !== 'DisruptionBudget';

export const describeObstacles = (obstacles: readonly NodeObstacle[]): string =>
  obstacles.map(({ message }) => message).join('; ');
