import { apiError } from '../../apimachinery/api-error.ts';
import { findCondition, isPodReady, withCondition } from '../../apimachinery/conditions.ts';
import { copyJson } from '../../apimachinery/json-value.ts';
import { labelSelectorMatcher } from '../../apimachinery/label-selector.ts';
import { formatTime } from '../../apimachinery/time.ts';
import type { Pod } from '../../apimachinery/types/core-v1.ts';
import type { Eviction, PodDisruptionBudget } from '../../apimachinery/types/policy-v1.ts';
import { unsafeOption, unsafeOptionProblem } from '../registry/deletion-plan.ts';
import { cacheKey } from '../registry/stored-object.ts';
import { checkPrecondition } from '../registry/writes.ts';
import type { CreatedSubresource, SubresourceCreate } from '../resource-api.ts';
import { badRequest, createdStatus, forbidden, invalid, unexplained } from '../status-errors.ts';
import { type QuorumCheck, refusalByNode } from './eviction-obstacles.ts';

const evictionKind = {
  group: 'policy',
  version: 'v1',
  kind: 'Eviction',
  definition: 'io.k8s.api.policy.v1.Eviction',
  alsoAccepts: ['policy/v1beta1'],
};

/** Kubernetes asks clients to wait this long when the budget is about to change by itself. */
const retrySeconds = 10;
/** More than a controller that works would ever leave unconfirmed. */
const mostDisruptedPods = 2000;

function budgetExceeded(message: string, retryAfterSeconds?: number): Error {
  return apiError('TooManyRequests', "Cannot evict pod as it would violate the pod's disruption budget.", {
    causes: [{ reason: 'DisruptionBudget', message }],
    ...(retryAfterSeconds === undefined ? {} : { retryAfterSeconds }),
  });
}

/** The cause lets a client tell this 403 from a lack of rights. */
function budgetBroken(name: string, why: string, cause = why): Error {
  const error = forbidden({ group: 'policy', resource: 'poddisruptionbudget' }, name, why);
  const message = `The disruption budget ${name} does not allow evicting pods currently: ${cause}`;
  error.status.details!.causes = [{ reason: 'DisruptionBudget', message }];
  return error;
}

/** Takes one disruption from the pod's budget, if it has one, then deletes it. */
async function evict(request: SubresourceCreate, whyQuorumNeeds: QuorumCheck | undefined): Promise<object> {
  const { api, row, namespace, name, body, write } = request;
  const eviction = body as Eviction;
  if (eviction.metadata?.name !== undefined && eviction.metadata.name !== name) {
    throw badRequest('name in URL does not match name in Eviction object');
  }
  const options = eviction.deleteOptions ?? {};
  if (options[unsafeOption] === true) {
    const why = 'can not be set for pod eviction, try after removing the option';
    throw invalid(evictionKind, name, [unsafeOptionProblem(why, `deleteOptions.${unsafeOption}`)]);
  }
  const dryRun = write.dryRun || (options.dryRun ?? []).includes('All');
  const pod = (await api.registry.reads.get(row, namespace, name)).object as Pod;
  const phase = pod.status?.phase;
  const counts =
    phase !== 'Succeeded' && phase !== 'Failed' && phase !== 'Pending' && pod.metadata?.deletionTimestamp === undefined;
  // The budget speaks first, so a caller who overrules the node's obstacle knows that the budget allows it.
  const refusal = counts ? await refusalByNode(request, pod, whyQuorumNeeds) : undefined;
  if (counts) await takeDisruption(request, pod, dryRun || refusal !== undefined);
  if (refusal !== undefined) throw refusal;
  const preconditions = { ...(counts ? { uid: pod.metadata?.uid } : {}), ...options.preconditions };
  if (!dryRun) {
    const marked = await markEvicted(request, preconditions);
    if (preconditions.resourceVersion !== undefined) preconditions.resourceVersion = marked;
  }
  const deleted = await api.registry.deletion.delete(
    row,
    namespace,
    name,
    {
      ...(options.gracePeriodSeconds === undefined ? {} : { gracePeriodSeconds: options.gracePeriodSeconds }),
      ...(options.propagationPolicy === undefined ? {} : { propagationPolicy: options.propagationPolicy }),
      preconditions,
    },
    { ...write, dryRun },
  );
  return createdStatus(
    'object' in deleted ? String(deleted.object.revision) : deleted.status.metadata?.resourceVersion,
  );
}

/** Jobs and whoever watches can tell an eviction from a failure by this condition. Answers the pod's new version. */
async function markEvicted(
  { api, row, namespace, name, write }: SubresourceCreate,
  { uid, resourceVersion }: { uid?: string; resourceVersion?: string },
): Promise<string | undefined> {
  const marked = await api.registry.writes.update(
    { row, namespace, name, subresource: 'status' },
    (current) => {
      const next = copyJson(current) as Pod;
      const condition = {
        type: 'DisruptionTarget',
        status: 'True',
        lastProbeTime: null,
        reason: 'EvictionByEvictionAPI',
        message: 'Eviction API: evicting',
      };
      next.status = { ...next.status, conditions: withCondition(next.status?.conditions, condition) };
      checkPrecondition(row, cacheKey(namespace, name), uid, next.metadata.uid);
      // The write refuses a pod that has changed by this.
      if (resourceVersion !== undefined) next.metadata.resourceVersion = resourceVersion;
      return next;
    },
    { ...write, isUntracked: true },
  );
  return marked.object.metadata?.resourceVersion;
}

async function takeDisruption({ api, namespace, write }: SubresourceCreate, pod: Pod, dryRun: boolean): Promise<void> {
  const budgets = api.registry.require('policy', 'v1', 'poddisruptionbudgets');
  const matching = api.registry.hub
    .cacheOf(budgets)
    .list(namespace)
    .filter(({ object }) => {
      const { selector } = (object as PodDisruptionBudget).spec ?? {};
      return selector !== undefined && labelSelectorMatcher(selector).matches(pod.metadata?.labels);
    });
  if (matching.length === 0) return;
  if (matching.length > 1) {
    throw unexplained(
      'This pod has more than one PodDisruptionBudget, which the eviction subresource does not support.',
    );
  }
  const budget = matching[0]!;
  const spec = (budget.object as PodDisruptionBudget).spec;
  const status = (budget.object as PodDisruptionBudget).status;
  if (!isPodReady(pod)) {
    const healthyEnough =
      (status?.currentHealthy ?? 0) >= (status?.desiredHealthy ?? 0) && (status?.desiredHealthy ?? 0) > 0;
    if (spec?.unhealthyPodEvictionPolicy === 'AlwaysAllow' || healthyEnough) return;
  }
  await api.registry.writes.update(
    { row: budgets, namespace, name: budget.name, subresource: 'status' },
    (current) => {
      const next = copyJson(current) as PodDisruptionBudget;
      const now = next.status;
      if (now === undefined || (now.observedGeneration ?? 0) < (next.metadata?.generation ?? 0)) {
        throw budgetExceeded(
          `The disruption budget ${budget.name} is still being processed by the server.`,
          retrySeconds,
        );
      }
      const allowed = now.disruptionsAllowed ?? 0;
      if (allowed < 0) throw budgetBroken(budget.name, 'pdb disruptions allowed is negative');
      if (Object.keys(now.disruptedPods ?? {}).length > mostDisruptedPods) {
        throw budgetBroken(
          budget.name,
          'DisruptedPods map too big - too many evictions not confirmed by PDB controller',
          'too many pending evictions not confirmed by PDB controller',
        );
      }
      const failed = findCondition(now.conditions, 'DisruptionAllowed');
      if (allowed === 0 && failed?.status === 'False' && failed.reason === 'SyncFailed') {
        throw budgetExceeded(
          `The disruption budget ${budget.name} does not allow evicting pods currently because it failed sync: ${failed.message}`,
        );
      }
      if (allowed === 0) {
        throw budgetExceeded(
          `The disruption budget ${budget.name} needs ${now.desiredHealthy} healthy pods and has ${now.currentHealthy} currently`,
        );
      }
      now.disruptionsAllowed = allowed - 1;
      now.disruptedPods = { ...now.disruptedPods, [pod.metadata!.name!]: formatTime() };
      if (allowed === 1) {
        const exhausted = {
          type: 'DisruptionAllowed',
          status: 'False',
          reason: 'InsufficientPods',
          message: '',
          observedGeneration: now.observedGeneration,
          lastTransitionTime: formatTime(),
        };
        now.conditions = withCondition(now.conditions, exhausted);
      }
      return next;
    },
    { ...write, dryRun, fieldManager: 'kube-apiserver' },
  );
}

export const podEviction = (whyQuorumNeeds: QuorumCheck | undefined): CreatedSubresource => ({
  kind: evictionKind,
  create: (request) => evict(request, whyQuorumNeeds),
});
