// Deletes the pods whose devices have a `NoExecute` taint that their claims do not tolerate, and reports on each
// DeviceTaintRule how far that is. The caches only say where to look: a pod is deleted after a fresh read of the pod, its
// claim, and the rule or slice with the taint.
import { isTooLate } from '../../apimachinery/api-error.ts';
import { findCondition, isPodActive, withCondition } from '../../apimachinery/conditions.ts';
import { ruleSelects } from '../../apimachinery/device-taints.ts';
import { disruptionTarget } from '../../apimachinery/disruption-target.ts';
import { equalJson } from '../../apimachinery/json-value.ts';
import { keyOf } from '../../apimachinery/object-key.ts';
import { claimKeysOf, isReservedFor } from '../../apimachinery/resource-claims.ts';
import { formatTime } from '../../apimachinery/time.ts';
import type { Pod } from '../../apimachinery/types/core-v1.ts';
import type { DeviceTaintRule, ResourceClaim, ResourceSlice } from '../../apimachinery/types/resource-v1.ts';
import { devicetaintrules, pods, resourceclaims, resourceslices } from '../../apimachinery/types/resources.ts';
import type { Informer } from '../../client/informer.ts';
import type { WorkQueue } from '../../client/work-queue.ts';
import type { ControllerContext } from '../controller-context.ts';
import { readFresh } from '../node/read-fresh.ts';
import { joinKey, objectKey } from '../object-key.ts';
import {
  type DueTaint,
  devicesOf,
  dueTaints,
  newest,
  poolKeyOf,
  poolKeyOfSlice,
  type TaintSources,
} from './due-taints.ts';
import { evictionCondition } from './rule-condition.ts';

const statusPeriodMs = 10_000;
/** A longer wait is cut up, because a toleration may outlast a timer's range, and the clock may be set. */
const longestWaitMs = 60_000;
const byPool = 'device-pool';
const conditionType = 'EvictionInProgress';

const isEvicting = ({ spec }: ResourceSlice): boolean =>
  spec.devices?.some(({ taints }) => taints?.some(({ effect }) => effect === 'NoExecute')) === true;

const isUser = (pod: Pod, claim: ResourceClaim): boolean =>
  Boolean(pod.spec.nodeName) &&
  isPodActive(pod) &&
  isReservedFor(claim, pod) &&
  claimKeysOf(pod).includes(keyOf(claim));

export function startDeviceTaintEviction(context: ControllerContext, workers: number): void {
  new DeviceTaintEviction(context, workers);
}

class DeviceTaintEviction {
  readonly #context: ControllerContext;
  readonly #podQueue: WorkQueue;
  readonly #ruleQueue: WorkQueue;
  readonly #pods: Informer<Pod>;
  readonly #claims: Informer<ResourceClaim>;
  readonly #slices: Informer<ResourceSlice>;
  readonly #rules: Informer<DeviceTaintRule>;
  /** How many pods each rule has evicted under this leader, by the rule's UID. */
  readonly #evicted = new Map<string | undefined, number>();

  constructor(context: ControllerContext, workers: number) {
    this.#context = context;
    this.#podQueue = context.reconciler('device_taint_pod', workers, (key) => this.#reconcilePod(key));
    this.#ruleQueue = context.reconciler('device_taint_rule', 1, (name) => this.#reconcileRule(name));

    const onPod = (pod: Pod, old?: Pod): void => {
      if (pod.spec?.resourceClaims && pod.spec.nodeName !== old?.spec.nodeName) this.#podQueue.add(keyOf(pod));
    };
    this.#pods = context.watch<Pod>(pods, { onAdd: onPod, onUpdate: onPod });

    const onClaim = (claim: ResourceClaim): void => this.#queueConsumers([claim]);
    this.#claims = context.watch(resourceclaims, { onAdd: onClaim, onUpdate: onClaim });
    this.#claims.addIndex(byPool, (claim) => [...new Set(devicesOf(claim).map(poolKeyOf))]);

    const onSlice = (slice: ResourceSlice): void => {
      const key = poolKeyOfSlice(slice);
      if (this.#slices.lister.byIndex(byPool, key).some(isEvicting))
        this.#queueConsumers(this.#claims.lister.byIndex(byPool, key));
    };
    this.#slices = context.watch(resourceslices, { onAdd: onSlice, onUpdate: onSlice, onDelete: onSlice });
    this.#slices.addIndex(byPool, (slice) => [poolKeyOfSlice(slice)]);

    const onRule = (rule: DeviceTaintRule, old?: DeviceTaintRule): void => {
      if (equalJson(rule.spec, old?.spec)) return;
      this.#ruleQueue.add(keyOf(rule));
      if (rule.spec.taint.effect === 'NoExecute') this.#queueConsumers(this.#claims.lister.list());
    };
    this.#rules = context.watch<DeviceTaintRule>(devicetaintrules, {
      onAdd: onRule,
      onUpdate: onRule,
      onDelete: ({ metadata }) => this.#evicted.delete(metadata.uid),
    });
  }

  #consumerKeys({ metadata, status }: ResourceClaim): string[] {
    return (status?.reservedFor ?? []).map(({ name }) => joinKey(metadata.namespace ?? '', name));
  }

  #queueConsumers(claims: readonly ResourceClaim[]): void {
    for (const claim of claims) for (const key of this.#consumerKeys(claim)) this.#podQueue.add(key);
  }

  async #reconcilePod(key: string): Promise<void> {
    const pod = this.#pods.lister.get(key);
    if (pod === undefined) return;
    const sources: TaintSources = {
      rules: this.#rules.lister.list(),
      slicesOf: (pool) => this.#slices.lister.byIndex(byPool, pool),
    };
    const taints = claimKeysOf(pod)
      .flatMap((claimKey) => this.#claims.lister.get(claimKey) ?? [])
      .filter((claim) => isUser(pod, claim))
      .flatMap((claim) => dueTaints(claim, pod.spec.nodeName!, sources).map((taint) => ({ ...taint, claim })));
    if (taints.length === 0) return;

    const rules = new Set(taints.flatMap(({ rule }) => rule ?? []));
    for (const rule of rules) this.#ruleQueue.addAfter(keyOf(rule), statusPeriodMs);
    const first = taints.reduce((earliest, one) => (one.at < earliest.at ? one : earliest));
    const leftMs = first.at - this.#context.now().getTime();
    if (leftMs > 0) return this.#podQueue.addAfter(key, Math.min(leftMs, longestWaitMs));

    const fresh = await this.#stillDue(pod, first.claim, first);
    if (fresh === undefined) return this.#podQueue.addAfter(key, statusPeriodMs);
    await this.#evict(fresh);
    for (const rule of rules) {
      const { uid } = rule.metadata;
      if (this.#rules.lister.get(keyOf(rule))?.metadata.uid === uid)
        this.#evicted.set(uid, (this.#evicted.get(uid) ?? 0) + 1);
    }
  }

  /** Returns the pod as it is now, if the taint still evicts it. */
  async #stillDue(cached: Pod, cachedClaim: ResourceClaim, taint: DueTaint): Promise<Pod | undefined> {
    const { client } = this.#context;
    const [pod, claim, rule, slice] = await Promise.all([
      readFresh(client, pods, objectKey(cached)),
      readFresh(client, resourceclaims, objectKey(cachedClaim)),
      taint.rule && readFresh(client, devicetaintrules, objectKey(taint.rule)),
      taint.slice && readFresh(client, resourceslices, objectKey(taint.slice)),
    ]);
    if (pod === undefined || claim === undefined || !isUser(pod, claim)) return undefined;

    const sources: TaintSources = {
      rules: rule ? [rule] : [],
      slicesOf: (pool) => (slice && poolKeyOfSlice(slice) === pool ? [slice] : []),
    };
    const now = this.#context.now().getTime();
    return dueTaints(claim, pod.spec.nodeName!, sources).some(({ at }) => at <= now) ? pod : undefined;
  }

  async #evict(pod: Pod): Promise<void> {
    const context = this.#context;
    context.event(pods, pod, 'Normal', 'DeviceTaintManagerEviction', 'Marking for deletion');
    const { uid } = pod.metadata;
    const message = 'Device Taint manager: deleting due to NoExecute taint';
    const condition = disruptionTarget(pod, 'DeletionByDeviceTaintManager', message, context.now());
    const patch = { metadata: { uid }, status: { conditions: [condition] } };
    try {
      await context.client.patch(pods, objectKey(pod), patch, { type: 'strategic', subresource: 'status' });
      await context.client.delete(pods, objectKey(pod), { preconditions: { uid } });
    } catch (error) {
      if (!isTooLate(error) || error.reason === 'Conflict') throw error;
    }
  }

  async #reconcileRule(name: string): Promise<void> {
    const rule = this.#rules.lister.get(name);
    if (rule === undefined) return;
    const { effect } = rule.spec.taint;
    const { generation, uid } = rule.metadata;
    const old = findCondition(rule.status?.conditions, conditionType);
    if (effect !== 'NoExecute' && old !== undefined && old.observedGeneration === generation) return;

    const claims = this.#claims.lister.list();
    const pending = this.#pendingPods(rule, claims);
    const verdict = evictionCondition(effect, {
      pending,
      evicted: this.#evicted.get(uid) ?? 0,
      publishedDevices: this.#countPublished(rule),
      allocatedDevices: claims.flatMap(devicesOf).filter((device) => ruleSelects(rule, device)).length,
    });
    if (verdict.status === 'True') this.#ruleQueue.addAfter(name, statusPeriodMs);

    const condition = { type: conditionType, ...verdict, lastTransitionTime: formatTime(this.#context.now()) };
    const changed = withCondition(rule.status?.conditions, condition);
    if (changed === rule.status?.conditions && old?.observedGeneration === generation) return;
    const conditions = changed.map((one) =>
      one.type === conditionType ? { ...one, observedGeneration: generation } : one,
    );
    await this.#context.client.update(devicetaintrules, { ...rule, status: { conditions } }, { subresource: 'status' });
  }

  /** The pods that the rule evicts, now or later, if its effect is `NoExecute`. */
  #pendingPods(rule: DeviceTaintRule, claims: readonly ResourceClaim[]): Pod[] {
    const evicting = { ...rule, spec: { ...rule.spec, taint: { ...rule.spec.taint, effect: 'NoExecute' } } };
    const users = claims
      .filter((claim) => dueTaints(claim, '', { rules: [evicting], slicesOf: () => [] }).length > 0)
      .flatMap((claim) =>
        this.#consumerKeys(claim)
          .flatMap((key) => this.#pods.lister.get(key) ?? [])
          .filter((pod) => isUser(pod, claim)),
      );
    return [...new Set(users)];
  }

  #countPublished(rule: DeviceTaintRule): number {
    const pools = Map.groupBy(this.#slices.lister.list(), poolKeyOfSlice);
    return [...pools.values()]
      .flatMap(newest)
      .flatMap(({ spec: { driver, pool, devices = [] } }) =>
        devices.filter(({ name }) => ruleSelects(rule, { driver, pool: pool.name, device: name })),
      ).length;
  }
}
