import { isApiError } from '../../apimachinery/api-error.ts';
import { isConditionTrue, withCondition } from '../../apimachinery/conditions.ts';
import { type LabelMatcher, parseLabelSelector } from '../../apimachinery/label-selector.ts';
import { keyOf } from '../../apimachinery/object-key.ts';
import type { KubernetesObject, Resource } from '../../apimachinery/resource.ts';
import { formatTime } from '../../apimachinery/time.ts';
import type { Scale } from '../../apimachinery/types/autoscaling-v1.ts';
import type {
  HorizontalPodAutoscaler,
  HorizontalPodAutoscalerCondition,
  HorizontalPodAutoscalerStatus,
  MetricStatus,
} from '../../apimachinery/types/autoscaling-v2.ts';
import type { Pod } from '../../apimachinery/types/core-v1.ts';
import { horizontalpodautoscalers, pods } from '../../apimachinery/types/resources.ts';
import type { Informer } from '../../client/informer.ts';
import { selectedBy } from '../../client/label-index.ts';
import type { WorkQueue } from '../../client/work-queue.ts';
import { errorMessage } from '../../lib/errors.ts';
import type { ControllerContext } from '../controller-context.ts';
import { groupOf } from '../workload/owner-reference.ts';
import { sameStatus } from '../workload/status-equal.ts';
import { replicasForMetric } from './metric-replicas.ts';
import { applyBehavior, confirmChange, recordChange, rulesOf, type ScalingHistory } from './scaling-behavior.ts';
import { TargetSelectors } from './target-selectors.ts';

/** How often each autoscaler is looked at. */
const periodMs = 15_000;
/** An autoscaler waits for each of its metrics, and an adapter may ask a server that the namespace's users run. */
const workersPerNamespace = 5;

export function startHorizontalPodAutoscaler(context: ControllerContext, workers: number): void {
  new Autoscaler(context, workers);
}

type Conditions = HorizontalPodAutoscalerCondition[];

/** The number of replicas that a sync decides on, and why. */
interface Decision {
  readonly desired: number;
  readonly reason: string;
  readonly conditions: Conditions;
  readonly currentMetrics: MetricStatus[];
}

/** Ends a sync that cannot come to a decision; the conditions say why. */
class UndecidedError extends Error {
  override readonly name = 'UndecidedError';
  readonly conditions: Conditions;
  readonly currentMetrics: MetricStatus[];

  constructor(message: string, conditions: Conditions, currentMetrics: MetricStatus[] = []) {
    super(message);
    this.conditions = conditions;
    this.currentMetrics = currentMetrics;
  }
}

class Autoscaler {
  readonly #context: ControllerContext;
  readonly #queue: WorkQueue;
  readonly #autoscalers: Informer<HorizontalPodAutoscaler>;
  readonly #pods: Informer<Pod>;
  readonly #histories = new Map<string, ScalingHistory>();
  readonly #selectors = new TargetSelectors();

  constructor(context: ControllerContext, workers: number) {
    this.#context = context;
    this.#queue = context.reconciler(
      'horizontalpodautoscaler',
      workers,
      (key) => this.#reconcile(key),
      workersPerNamespace,
    );
    this.#autoscalers = context.watch(horizontalpodautoscalers, {
      onAdd: (autoscaler) => this.#queue.add(keyOf(autoscaler)),
      onUpdate: (autoscaler, old) => {
        if (autoscaler.metadata.generation !== old.metadata.generation) this.#queue.add(keyOf(autoscaler));
      },
      onDelete: (autoscaler) => {
        this.#forget(keyOf(autoscaler));
        // A sync in flight may record the autoscaler again, so it is queued once more.
        this.#queue.add(keyOf(autoscaler));
      },
    });
    this.#pods = context.informer(pods);
  }

  #forget(key: string): void {
    this.#histories.delete(key);
    this.#selectors.delete(key);
  }

  async #reconcile(key: string): Promise<void> {
    const autoscaler = this.#autoscalers.lister.get(key);
    if (autoscaler === undefined) return this.#forget(key);
    this.#queue.addAfter(key, periodMs);
    const conditions = [...(autoscaler.status?.conditions ?? [])];
    let target: { resource: Resource; scale: Scale };
    try {
      target = await this.#fetchScale(autoscaler);
    } catch (error) {
      if (isApiError(error, 'NotFound')) this.#selectors.delete(key);
      this.#event(autoscaler, 'Warning', 'FailedGetScale', errorMessage(error));
      const message = `the HPA controller was unable to get the target's current scale: ${errorMessage(error)}`;
      await this.#write(autoscaler, {
        conditions: this.#set(conditions, 'AbleToScale', 'False', 'FailedGetScale', message),
      });
      return;
    }
    const message = "the HPA controller was able to get the target's current scale";
    const able = this.#set(conditions, 'AbleToScale', 'True', 'SucceededGetScale', message);
    const current = target.scale.spec.replicas ?? 0;
    try {
      const decision = await this.#decide(key, autoscaler, target.scale, current, able);
      await this.#apply(key, autoscaler, target, current, decision);
    } catch (error) {
      if (!(error instanceof UndecidedError)) throw error;
      this.#event(autoscaler, 'Warning', 'FailedComputeMetricsReplicas', error.message);
      const { conditions, currentMetrics } = error;
      await this.#write(autoscaler, { currentReplicas: current, conditions, currentMetrics });
    }
  }

  async #fetchScale({ spec, metadata }: HorizontalPodAutoscaler): Promise<{ resource: Resource; scale: Scale }> {
    const { apiVersion = '', kind, name } = spec.scaleTargetRef;
    const group = groupOf(apiVersion);
    const resource = this.#context.settings
      .resources()
      .find(
        (candidate) => candidate.group === group && candidate.kind === kind && candidate.subresources.includes('scale'),
      );
    if (resource === undefined) {
      throw new Error(`no matches for kind "${kind}" in group "${group}"`);
    }
    const { namespace } = metadata;
    const key = { ...(namespace === undefined ? {} : { namespace }), name };
    const scale = await this.#context.client.get(resource as Resource<Scale & KubernetesObject>, key, {
      subresource: 'scale',
    });
    return { resource, scale };
  }

  async #decide(
    key: string,
    autoscaler: HorizontalPodAutoscaler,
    scale: Scale,
    current: number,
    conditions: Conditions,
  ): Promise<Decision> {
    const { minReplicas = 1, maxReplicas } = autoscaler.spec;
    const history = this.#historyOf(key, current);
    confirmChange(history, current);
    const currentMetrics: MetricStatus[] = [];
    // A target that somebody else has set to zero is paused.
    if (current === 0 && !isConditionTrue(conditions, 'ScaledToZero')) {
      const message = 'scaling is disabled since the replica count of the target is zero';
      const disabled = this.#set(conditions, 'ScalingActive', 'False', 'ScalingDisabled', message);
      return { desired: 0, reason: '', conditions: disabled, currentMetrics };
    }
    if (current > maxReplicas) {
      const reason = 'Current number of replicas above Spec.MaxReplicas';
      return { desired: maxReplicas, reason, conditions, currentMetrics };
    }
    if (current < minReplicas) {
      const reason = 'Current number of replicas below Spec.MinReplicas';
      return { desired: minReplicas, reason, conditions, currentMetrics };
    }
    const metrics = await this.#fromMetrics(autoscaler, scale, current, conditions);
    const reason = metrics.replicas > current ? `${metrics.name} above target` : 'All metrics below target';
    const outcome = applyBehavior(autoscaler.spec, history, current, metrics.replicas, this.#context.clock.elapsed());
    const able = this.#set(metrics.conditions, 'AbleToScale', 'True', ...outcome.ableToScale);
    return {
      desired: outcome.replicas,
      reason,
      conditions: this.#set(able, 'ScalingLimited', ...outcome.limited),
      currentMetrics: metrics.statuses,
    };
  }

  #historyOf(key: string, current: number): ScalingHistory {
    const known = this.#histories.get(key);
    if (known !== undefined) return known;
    // The size found at the start counts as recommended, so that a restart does not scale down at once.
    const recommendations = [{ at: this.#context.clock.elapsed(), count: current }];
    const history: ScalingHistory = { recommendations, added: [], removed: [] };
    this.#histories.set(key, history);
    return history;
  }

  /** Throws `UndecidedError` unless the selector is valid and no other autoscaler selects its pods. */
  #targetPods(autoscaler: HorizontalPodAutoscaler, selector: string, conditions: Conditions): readonly Pod[] {
    const refusal = (reason: string, message: string, eventReason = reason): UndecidedError => {
      this.#event(autoscaler, 'Warning', eventReason, message);
      return new UndecidedError(message, this.#set(conditions, 'ScalingActive', 'False', reason, message));
    };
    if (selector === '')
      throw refusal('InvalidSelector', "the HPA target's scale is missing a selector", 'SelectorRequired');
    let matcher: LabelMatcher;
    try {
      matcher = parseLabelSelector(selector);
    } catch (error) {
      throw refusal(
        'InvalidSelector',
        `couldn't convert selector into a corresponding internal selector object: ${errorMessage(error)}`,
      );
    }
    const { namespace = '' } = autoscaler.metadata;
    const members = selectedBy(this.#pods, namespace, matcher);
    this.#selectors.set(keyOf(autoscaler), matcher);
    const keys = this.#selectors.selecting(namespace, members);
    if (keys.length <= 1) return members;
    throw refusal(
      'AmbiguousSelector',
      `pods by selector ${selector} are controlled by multiple HPAs: [${keys.join(' ')}]`,
    );
  }

  /** The most that any metric asks for. Metrics that fail can only keep a scale-down from happening. */
  async #fromMetrics(
    autoscaler: HorizontalPodAutoscaler,
    scale: Scale,
    current: number,
    conditions: Conditions,
  ): Promise<{ replicas: number; name: string; statuses: MetricStatus[]; conditions: Conditions }> {
    const selector = scale.status?.selector ?? '';
    const { namespace = '' } = autoscaler.metadata;
    const members = this.#targetPods(autoscaler, selector, conditions);
    const specs = autoscaler.spec.metrics ?? [];
    let best: { replicas: number; name: string } | undefined;
    const statuses: MetricStatus[] = [];
    const failures: { reason: string; error: string; firstError: string }[] = [];
    for (const spec of specs) {
      const outcome = await replicasForMetric(
        {
          client: this.#context.client,
          namespace,
          selector,
          pods: members,
          currentReplicas: current,
          runningReplicas: scale.status?.replicas ?? 0,
          resources: this.#context.settings.resources(),
          rules: rulesOf(autoscaler.spec.behavior),
          now: this.#context.now(),
        },
        spec,
      );
      if ('error' in outcome) {
        failures.push(outcome);
        // Clients pair statuses with the spec's metrics by position.
        statuses.push({ type: '' });
        this.#event(autoscaler, 'Warning', outcome.reason, outcome.error);
        continue;
      }
      statuses.push(outcome.status);
      if (best === undefined || outcome.replicas > best.replicas)
        best = { replicas: outcome.replicas, name: outcome.name };
    }
    const [first] = failures;
    if (best === undefined || (first !== undefined && best.replicas < current)) {
      const error = first ?? { reason: 'InvalidMetricSourceType', error: 'no metrics', firstError: 'no metrics' };
      const message = `the HPA was unable to compute the replica count: ${error.error}`;
      throw new UndecidedError(
        `invalid metrics (${failures.length} invalid out of ${specs.length}), first error is: ${error.firstError}`,
        this.#set(conditions, 'ScalingActive', 'False', error.reason, message),
        statuses,
      );
    }
    const message = `the HPA was able to successfully calculate a replica count from ${best.name}`;
    return {
      ...best,
      statuses,
      conditions: this.#set(conditions, 'ScalingActive', 'True', 'ValidMetricFound', message),
    };
  }

  async #apply(
    key: string,
    cached: HorizontalPodAutoscaler,
    target: { resource: Resource; scale: Scale },
    current: number,
    decision: Decision,
  ): Promise<void> {
    const { desired, reason } = decision;
    const { currentMetrics } = decision;
    let { conditions } = decision;
    let autoscaler = cached;
    if (desired === current) {
      if (current > 0 && isConditionTrue(conditions, 'ScaledToZero')) conditions = this.#setZero(conditions, false);
      await this.#write(autoscaler, { currentReplicas: current, desiredReplicas: desired, currentMetrics, conditions });
      return;
    }
    if (desired === 0) {
      // This comes first. If it were lost after the rescale, the target would count as paused, and never come back.
      conditions = this.#setZero(conditions, true);
      autoscaler = await this.#write(autoscaler, { conditions });
    }
    const wanted: Scale = { ...target.scale, spec: { ...target.scale.spec, replicas: desired } };
    try {
      await this.#context.client.update(target.resource, wanted, { subresource: 'scale' });
    } catch (error) {
      if (isApiError(error, 'Conflict')) throw error;
      this.#historyOf(key, current).unconfirmed = {
        before: current,
        after: desired,
        at: this.#context.clock.elapsed(),
      };
      const text = `New size: ${desired}; reason: ${reason}; error: ${errorMessage(error)}`;
      this.#event(autoscaler, 'Warning', 'FailedRescale', text);
      const message = `the HPA controller was unable to update the target scale: ${errorMessage(error)}`;
      conditions = this.#set(conditions, 'AbleToScale', 'False', 'FailedUpdateScale', message);
      await this.#write(autoscaler, { currentReplicas: current, conditions, currentMetrics });
      return;
    }
    recordChange(this.#historyOf(key, current), current, desired, this.#context.clock.elapsed());
    this.#event(autoscaler, 'Normal', 'SuccessfulRescale', `New size: ${desired}; reason: ${reason}`);
    const message = `the HPA controller was able to update the target scale to ${desired}`;
    conditions = this.#set(conditions, 'AbleToScale', 'True', 'SucceededRescale', message);
    conditions = this.#setZero(conditions, desired === 0);
    const lastScaleTime = formatTime(this.#context.now());
    await this.#write(autoscaler, {
      currentReplicas: current,
      desiredReplicas: desired,
      lastScaleTime,
      currentMetrics,
      conditions,
    });
  }

  #set(conditions: Conditions, type: string, status: string, reason: string, message: string): Conditions {
    return withCondition(conditions, { type, status, reason, message }, this.#context.now());
  }

  #setZero(conditions: Conditions, isZero: boolean): Conditions {
    const [status, reason, verb] = isZero
      ? ['True', 'ScaledToZero', 'scaled']
      : ['False', 'NotScaledToZero', 'did not scale'];
    return this.#set(conditions, 'ScaledToZero', status, reason, `the HPA controller ${verb} the workload to zero`);
  }

  #event(autoscaler: HorizontalPodAutoscaler, type: 'Normal' | 'Warning', reason: string, message: string): void {
    this.#context.event(horizontalpodautoscalers, autoscaler, type, reason, message);
  }

  async #write(
    autoscaler: HorizontalPodAutoscaler,
    change: Partial<HorizontalPodAutoscalerStatus>,
  ): Promise<HorizontalPodAutoscaler> {
    const { generation } = autoscaler.metadata;
    const status: HorizontalPodAutoscalerStatus = {
      desiredReplicas: 0,
      ...autoscaler.status,
      ...change,
      ...(generation === undefined ? {} : { observedGeneration: generation }),
    };
    if (autoscaler.status !== undefined && sameStatus(status, autoscaler.status)) return autoscaler;
    return this.#context.client.update(horizontalpodautoscalers, { ...autoscaler, status }, { subresource: 'status' });
  }
}
