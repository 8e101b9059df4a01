// Keeps a drain's eviction out of the middle of a database's switchover.
//
// An operator protects its primary with a disruption budget that selects only that role. It answers a cordon with a
// switchover, whose first step changes the old primary's role label, so the eviction API no longer refuses. A SIGTERM
// at that moment makes PostgreSQL refuse new clients and wait for the old ones, which holds up the switchover for
// minutes. The switchover is complete when the budget selects a Ready pod on another node.
import { unlessNotFound } from '../../apimachinery/api-error.ts';
import { isPodReady } from '../../apimachinery/conditions.ts';
import { labelSelectorMatcher } from '../../apimachinery/label-selector.ts';
import { keyOf } from '../../apimachinery/object-key.ts';
import type { Pod } from '../../apimachinery/types/core-v1.ts';
import type { PodDisruptionBudget } from '../../apimachinery/types/policy-v1.ts';
import { poddisruptionbudgets, pods } from '../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../client/api-client.ts';
import { podsToEvict } from './node-obstacles.ts';

/** Another operator may take a pod out of its budget to ask for the eviction, and start a successor only afterwards. */
const maxSwitchoverMs = 30_000;

const covers = (budget: PodDisruptionBudget, { metadata }: Pod): boolean =>
  budget.metadata.namespace === metadata.namespace &&
  labelSelectorMatcher(budget.spec?.selector).matches(metadata.labels);

const allowsNone = ({ status }: PodDisruptionBudget): boolean => (status?.disruptionsAllowed ?? 0) === 0;

async function lacksSuccessor(client: ApiClient, held: PodDisruptionBudget, pod: Pod): Promise<boolean> {
  const { namespace, name = '' } = held.metadata;
  const budget = await unlessNotFound(client.get(poddisruptionbudgets, { namespace, name }));
  if (budget === undefined || !allowsNone(budget)) return false;

  const { items } = await client.list(pods, { namespace });
  return !items.some(
    (other) => other.spec.nodeName !== pod.spec.nodeName && isPodReady(other) && covers(budget, other),
  );
}

/** Call this just before the cordon. Returns a test for whether a pod's eviction must wait for a switchover. */
export async function watchSwitchovers(
  client: ApiClient,
  { node, seconds }: { readonly node: string; readonly seconds: number },
): Promise<(pod: Pod) => Promise<boolean>> {
  const { items } = await client.list(poddisruptionbudgets, { skipUnreadable: true });
  const budgets = items.filter(allowsNone);
  const serving = (await podsToEvict(client, node)).filter(isPodReady);
  const holders = new Map(serving.map((pod) => [keyOf(pod), budgets.find((budget) => covers(budget, pod))]));
  const waitEndsAt = new Map<string, number>();

  return async (pod) => {
    const key = keyOf(pod);
    const budget = holders.get(key);
    if (budget === undefined || !(await lacksSuccessor(client, budget, pod))) return false;
    // The API would refuse the eviction, unless the label changes just before the request arrives.
    if (covers(budget, pod)) return isPodReady(pod);

    const endsAt = waitEndsAt.get(key) ?? performance.now() + Math.min(maxSwitchoverMs, (seconds * 1000) / 2);
    waitEndsAt.set(key, endsAt);
    return performance.now() < endsAt;
  };
}
