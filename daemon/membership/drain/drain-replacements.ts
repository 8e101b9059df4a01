// Has a drained node's pods replaced before they stop, and decides when to give that up and evict them.

import { unlessNotFound } from '../../apimachinery/api-error.ts';
import { findCondition, isPodActive, isPodReady } from '../../apimachinery/conditions.ts';
import { formatLabelSelector, labelSelectorMatcher } from '../../apimachinery/label-selector.ts';
import { keyOf } from '../../apimachinery/object-key.ts';
import { controllerOf, isControlledBy } from '../../apimachinery/owner-reference.ts';
import type { KubernetesObject, Resource } from '../../apimachinery/resource.ts';
import type { Pod } from '../../apimachinery/types/core-v1.ts';
import {
  deployments,
  persistentvolumeclaims,
  persistentvolumes,
  poddisruptionbudgets,
  pods,
  replicasets,
  services,
} from '../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../client/api-client.ts';
import { mapSelector } from '../../client/label-index.ts';
import {
  isBeingReplaced,
  type ReplacementLookups,
  replacementReasonOf,
  systemPaths,
  whyNotReplaceable,
} from '../../node-loss/rules/pod-replacement.ts';
import { whyReplacementsDoNotFit } from '../../node-loss/rules/replacement-fit.ts';
import { requestReplacement } from '../../node-loss/rules/request-replacement.ts';
import { isReplicated } from '../../volumes/replication/rules/record.ts';

/** A quota may refuse the replacement. */
const refusalMs = 15_000;
/** A busy server that has just taken the lead needs time to create a replacement. */
const creationMs = 45_000;
const maxReplacementSeconds = 300;
const cleanUpSeconds = 10;

/** Reads the owners, Services and volumes of one pod. */
async function lookupsFor(client: ApiClient, pod: Pod): Promise<ReplacementLookups> {
  const read = async <T extends KubernetesObject>(resource: Resource<T>, name?: string): Promise<T | undefined> => {
    const namespace = resource.namespaced ? pod.metadata.namespace : undefined;
    return name ? unlessNotFound(client.get(resource, { namespace, name })) : undefined;
  };
  const set = await read(replicasets, controllerOf(pod)?.name);
  const deployment = await read(deployments, set && controllerOf(set)?.name);
  const claimNames = (pod.spec.volumes ?? []).map((volume) => volume.persistentVolumeClaim?.claimName);
  const claims = await Promise.all(claimNames.map((name) => read(persistentvolumeclaims, name)));
  const volumes = await Promise.all(claims.map((claim) => read(persistentvolumes, claim?.spec?.volumeName)));
  const { items: allServices } = await client.list(services, { namespace: pod.metadata.namespace });
  return {
    servicesOf: () => allServices.filter((service) => mapSelector(service).matches(pod.metadata.labels)),
    replicaSet: () => set,
    deployment: () => deployment,
    claim: (_, name) => claims.find((claim) => claim?.metadata.name === name),
    volume: (name) => volumes.find((volume) => volume?.metadata.name === name),
  };
}

function hasDataOnNode({ metadata, spec }: Pod, lookups: ReplacementLookups): boolean {
  return (spec.volumes ?? []).some(({ hostPath, persistentVolumeClaim }) => {
    if (persistentVolumeClaim === undefined) return hostPath !== undefined && !systemPaths.test(hostPath.path);

    const claim = lookups.claim(metadata.namespace ?? '', persistentVolumeClaim.claimName);
    const volume = lookups.volume(claim?.spec?.volumeName ?? '');
    return volume ? Boolean(volume.spec.local ?? volume.spec.hostPath) && !isReplicated(volume) : false;
  });
}

/**
 * Whether the pod's budget only asks for a minimum, which a replacement that starts first keeps.
 * `maxUnavailable: 0` and `minAvailable: 100%` are how an owner forbids every move.
 */
async function replacementKeepsBudget(client: ApiClient, pod: Pod, lookups: ReplacementLookups): Promise<boolean> {
  const { namespace = '', labels } = pod.metadata;
  const { items } = await client.list(poddisruptionbudgets, { namespace });
  const { spec, status } = items.find((one) => labelSelectorMatcher(one.spec?.selector).matches(labels)) ?? {};
  if (spec?.minAvailable === undefined || spec.minAvailable === '100%' || !status?.currentHealthy) return false;

  const { template } = lookups.replicaSet(namespace, controllerOf(pod)!.name)!.spec;
  const countsReplacement = labelSelectorMatcher(spec.selector).matches(template?.metadata?.labels);
  return countsReplacement && status.currentHealthy >= (status.desiredHealthy ?? 0);
}

/** Whether a drain would start the ready pod's replacement now. `allowed`: the evictions that the pod's budget allows. */
export async function isReplacedWithinBudget(client: ApiClient, pod: Pod, allowed: number): Promise<boolean> {
  const lookups = await lookupsFor(client, pod);
  if (whyNotReplaceable(pod, lookups, 'NodeDrain') !== undefined) return false;
  return allowed > 0 || replacementKeepsBudget(client, pod, lookups);
}

export class DrainReplacements {
  readonly warnings: string[] = [];
  readonly #client: ApiClient;
  readonly #seconds: number;
  readonly #startedAt = performance.now();
  /** By the pod's key. */
  readonly #requestedAt = new Map<string, number>();
  readonly #givenUp = new Map<string, string>();

  /** `seconds`: the drain's timeout. */
  constructor(client: ApiClient, seconds: number) {
    this.#client = client;
    this.#seconds = seconds;
  }

  noteEviction(pod: Pod): void {
    const why = this.#givenUp.get(keyOf(pod));
    if (why !== undefined) this.warnings.push(`pod ${keyOf(pod)} did not wait for its replacement, which ${why}`);
  }

  /** Requests a pod's replacement if that is safe. Returns false if the pod is to be evicted instead. */
  async replace(pod: Pod, mayEvict: () => Promise<boolean>): Promise<boolean> {
    const key = keyOf(pod);
    if (!isPodReady(pod) || this.#givenUp.has(key)) return false;
    const lookups = await lookupsFor(this.#client, pod);
    if (whyNotReplaceable(pod, lookups, 'NodeDrain') !== undefined) return false;
    // The ReplicaSet deletes the pod without asking its budget, so that is asked here.
    const isHeld = !this.#requestedAt.has(key) && !(await mayEvict());
    if (isHeld && !(await replacementKeepsBudget(this.#client, pod, lookups))) return true;

    const requestedAt = this.#requestedAt.get(key);
    if (requestedAt === undefined) this.#requestedAt.set(key, performance.now());
    const why = requestedAt === undefined ? undefined : await this.#whyGiveUp(pod, lookups, requestedAt);
    if (why !== undefined) this.#givenUp.set(key, why);
    else if (!isBeingReplaced(pod)) await requestReplacement(this.#client, pod, 'NodeDrain');
    return why === undefined;
  }

  /**
   * Whether the pod's eviction waits for the replacements of the node's `other` pods. A pod whose data stays on the node
   * is down from its eviction until the node returns, so it serves for as long as the drain must wait anyway. The
   * replacements may also need that pod to become Ready.
   */
  async goesLast(pod: Pod, others: readonly Pod[]): Promise<boolean> {
    const hasTime = performance.now() - this.#startedAt < this.#spareSeconds(pod) * 1000;
    const isAwaited = (key: string): boolean => this.#requestedAt.has(key) && !this.#givenUp.has(key);
    if (!hasTime || !others.some((other) => other !== pod && isAwaited(keyOf(other)))) return false;
    return hasDataOnNode(pod, await lookupsFor(this.#client, pod));
  }

  /** How long the pod may stay, if its eviction is to end within the drain's timeout. */
  #spareSeconds(pod: Pod): number {
    return this.#seconds - (pod.spec.terminationGracePeriodSeconds ?? 0) - cleanUpSeconds;
  }

  /** The ReplicaSets then remove the replacements of these pods. */
  async withdraw(left: readonly Pod[]): Promise<void> {
    for (const pod of left.filter(isPodActive))
      if (replacementReasonOf(pod) === 'NodeDrain') await requestReplacement(this.#client, pod, undefined);
  }

  async #whyGiveUp(pod: Pod, lookups: ReplacementLookups, requestedAt: number): Promise<string | undefined> {
    const { namespace = '' } = pod.metadata;
    const set = lookups.replicaSet(namespace, controllerOf(pod)!.name)!;
    const { items } = await this.#client.list(pods, {
      namespace,
      labelSelector: formatLabelSelector(set.spec.selector),
    });
    const staying = items.filter((one) => isControlledBy(one, set) && isPodActive(one) && !isBeingReplaced(one));
    const misfit = whyReplacementsDoNotFit(staying);
    if (misfit !== undefined) return `fits on no node: ${misfit}`;

    const now = performance.now();
    if (staying.every(isPodReady) && staying.length < (set.spec.replicas ?? 1)) {
      const failure = findCondition(set.status?.conditions, 'ReplicaFailure');
      if (failure && now - requestedAt > refusalMs) return `was refused: ${failure.message}`;
      if (now - requestedAt > creationMs) return 'was not created';
    }

    const seconds = Math.min(Math.max(this.#spareSeconds(pod), Math.ceil(this.#seconds / 3)), maxReplacementSeconds);
    return now - this.#startedAt > seconds * 1000 ? `had not taken over after ${seconds} s` : undefined;
  }
}
