import { isApiError, unlessNotFound } from '../../../apimachinery/api-error.ts';
import { podsUsing, whyPodStays } from '../../../apimachinery/claim-users.ts';
import { isNodeReady, isPodReady } from '../../../apimachinery/conditions.ts';
import type { Pod } from '../../../apimachinery/types/core-v1.ts';
import { nodes, pods } from '../../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../../client/api-client.ts';
import { fillsNewVolume } from '../rules/operation.ts';
import { StepFailed } from './node-jobs.ts';
import type { StepContext } from './step-context.ts';

async function usersOf({ client, volume }: StepContext): Promise<Pod[]> {
  const { namespace = '', name = '' } = volume.spec.claimRef ?? {};
  return podsUsing((await client.list(pods, { namespace })).items, name);
}

/**
 * Evicts or deletes a pod. If a PodDisruptionBudget forbids the eviction, this rejects with an error after which the
 * step is retried.
 */
async function evict(client: ApiClient, { metadata }: Pod, how: 'Evict' | 'Delete' | 'DeleteAtOnce'): Promise<void> {
  const { namespace = '', name = '', uid = '' } = metadata;
  const deleteOptions = { preconditions: { uid } };
  const eviction = { apiVersion: 'policy/v1', kind: 'Eviction', metadata: { namespace, name }, deleteOptions };
  try {
    if (how === 'DeleteAtOnce')
      await client.delete(pods, { namespace, name }, { ...deleteOptions, gracePeriodSeconds: 0 });
    else if (metadata.deletionTimestamp !== undefined) return;
    else if (how === 'Delete') await client.delete(pods, { namespace, name }, deleteOptions);
    else await client.createSubresource(pods, { namespace, name }, 'eviction', eviction);
  } catch (cause) {
    if (isApiError(cause, 'TooManyRequests'))
      throw new Error(`a PodDisruptionBudget does not allow pod ${name} to stop`, { cause });
    if (!isApiError(cause, 'NotFound') && !isApiError(cause, 'Conflict')) throw cause;
  }
}

/**
 * Whether the source node counts as gone for good. That needs a node that is not Ready, and a request to restore or
 * adopt the volume on another node.
 */
async function isSourceGivenUp({ client, operation: { type, source, target } }: StepContext): Promise<boolean> {
  if (!['Restore', 'Adopt'].includes(type) || source.node === target.node) return false;
  const node = await unlessNotFound(client.get(nodes, { name: source.node }));
  return !isNodeReady(node);
}

/** Stops the pods that use the volume. Their replacements stay Pending for as long as the operation blocks the volume. */
export async function stopPods(context: StepContext): Promise<undefined> {
  const { client, operation, runJob, report, nextChange } = context;
  if (fillsNewVolume(operation)) return;
  const { source, target, isRecovery } = operation;
  let isGivenUp = await isSourceGivenUp(context);
  if (isRecovery && !isGivenUp) await runJob(source.node, 'confirm-loss');
  // A recovery on the same node evicts no pods: the volume is missing, so its pods are only waiting for it, and none is running.
  if (isRecovery && source.node === target.node) return void (await runJob(source.node, 'fence'));
  for (let users = await usersOf(context); users.length > 0; users = await usersOf(context)) {
    for (const pod of users) {
      const problem = operation.force || isGivenUp ? undefined : whyPodStays(pod);
      if (problem !== undefined) throw new StepFailed(problem);
    }
    for (const pod of users) {
      // A restore deletes a pod that is not Ready instead of evicting it. A disruption budget would refuse to evict the
      // pods of a broken application, which is just when a restore is needed.
      const isBroken = operation.type === 'Restore' && !isPodReady(pod);
      await evict(client, pod, isGivenUp ? 'DeleteAtOnce' : isBroken ? 'Delete' : 'Evict');
    }
    await report({ waitingFor: `pod ${users[0]?.metadata.name} to stop` });
    await nextChange();
    isGivenUp = await isSourceGivenUp(context);
  }
  if (!isGivenUp && !operation.isSwitch) await runJob(source.node, 'fence');
}

/**
 * Evicts the pods that were bound to the old node just before the operation blocked the volume. They never started
 * there, and never would.
 */
export async function evictStragglers(context: StepContext): Promise<void> {
  for (const pod of await usersOf(context))
    if (pod.spec.nodeName !== context.operation.target.node && whyPodStays(pod) === undefined)
      await evict(context.client, pod, 'Evict');
}

/**
 * Evicts the volume's pods for a backup. A pod that no controller would recreate keeps running, and is frozen instead.
 * Returns a note for the user if there is such a pod.
 */
export async function stopPodsForBackup(context: StepContext): Promise<string | undefined> {
  for (;;) {
    const users = await usersOf(context);
    const stopping = users.filter((pod) => whyPodStays(pod) === undefined);
    if (stopping.length === 0)
      return (
        users[0] && `the pod ${users[0].metadata.name} was not stopped, because no controller would create it again`
      );
    for (const pod of stopping) await evict(context.client, pod, 'Evict');
    await context.report({ waitingFor: `pod ${stopping[0]?.metadata.name} to stop` });
    await context.nextChange();
  }
}
