import { isApiError, unlessNotFound } from '../../apimachinery/api-error.ts';
import { equalJson } from '../../apimachinery/json-value.ts';
import { keyOf } from '../../apimachinery/object-key.ts';
import type { StatefulSet } from '../../apimachinery/types/apps-v1.ts';
import type { PersistentVolumeClaim, Pod } from '../../apimachinery/types/core-v1.ts';
import { persistentvolumeclaims, pods, statefulsets } from '../../apimachinery/types/resources.ts';
import type { Informer } from '../../client/informer.ts';
import { isNamespaceTerminating } from '../../client/namespace-errors.ts';
import { errorMessage } from '../../lib/errors.ts';
import type { ControllerContext } from '../controller-context.ts';
import { objectKey } from '../object-key.ts';
import { isTerminating } from '../workload/pod-state.ts';
import { awaitsCollection, retentionOf } from './claim-retention.ts';
import { claimsOf, withIdentity } from './stateful-pod.ts';

type Verb = 'Create' | 'Update' | 'Delete';

/** Writes a StatefulSet's pods and claims, with the events that `kubectl describe` shows on it. */
export class StatefulPodControl {
  readonly #context: ControllerContext;
  readonly #claims: Informer<PersistentVolumeClaim>;

  constructor(context: ControllerContext) {
    this.#context = context;
    this.#claims = context.informer(persistentvolumeclaims);
  }

  async create(set: StatefulSet, pod: Pod): Promise<void> {
    const claims = await this.#freshClaims(set, pod);
    if (claims.some((claim) => awaitsCollection(claim, set, pod))) return;
    await this.#report(set, 'Create', `Pod ${pod.metadata.name}`, async () => {
      const terminating = claims.find(isTerminating);
      if (terminating !== undefined) throw new Error(`pvc ${terminating.metadata.name} is being deleted`);
      await this.createClaims(set, pod);
      await this.#context.client.create(pods, pod);
    });
  }

  async repair(set: StatefulSet, pod: Pod, ordinal: number): Promise<void> {
    await this.#report(set, 'Update', `Pod ${pod.metadata.name}`, async () => {
      await this.createClaims(set, pod);
      await this.#context.client.update(pods, withIdentity(set, pod, ordinal));
    });
  }

  /** The claims' owners decide whether data goes with the pod, so they are read from the API and corrected first. */
  async delete(set: StatefulSet, pod: Pod): Promise<void> {
    const { client } = this.#context;
    for (const claim of await this.#freshClaims(set, pod)) if (!(await this.#setOwners(claim, set, pod, true))) return;
    await this.#report(set, 'Delete', `Pod ${pod.metadata.name}`, () =>
      client.delete(pods, objectKey(pod), { preconditions: { uid: pod.metadata.uid ?? '' } }),
    );
  }

  async createClaims(set: StatefulSet, pod: Pod): Promise<void> {
    for (const claim of claimsOf(set, pod)) {
      if (this.#claims.lister.get(keyOf(claim)) !== undefined) continue;
      const create = (): Promise<unknown> => this.#context.client.create(persistentvolumeclaims, claim);
      await this.#report(set, 'Create', `Claim ${claim.metadata.name} Pod ${pod.metadata.name}`, create, 'success');
    }
  }

  async applyRetentionPolicy(set: StatefulSet, pod: Pod, scalingDown: boolean): Promise<void> {
    for (const claim of this.#cachedClaims(set, pod)) await this.#setOwners(claim, set, pod, scalingDown);
  }

  async #freshClaims(set: StatefulSet, pod: Pod): Promise<PersistentVolumeClaim[]> {
    const claims: PersistentVolumeClaim[] = [];
    for (const wanted of claimsOf(set, pod)) {
      const claim = await unlessNotFound(this.#context.client.get(persistentvolumeclaims, objectKey(wanted)));
      if (claim !== undefined) claims.push(claim);
    }
    return claims;
  }

  #cachedClaims(set: StatefulSet, pod: Pod): PersistentVolumeClaim[] {
    return claimsOf(set, pod).flatMap((claim) => this.#claims.lister.get(keyOf(claim)) ?? []);
  }

  /** Returns false if the set has changed meanwhile: an owner reference can get the claim's data deleted, so it needs a fresh read. */
  async #setOwners(claim: PersistentVolumeClaim, set: StatefulSet, pod: Pod, scalingDown: boolean): Promise<boolean> {
    const { client } = this.#context;
    const { others, owner, conflict } = retentionOf(claim, set, pod, scalingDown);
    if (conflict && pod.status?.phase === 'Pending') {
      const message = `PersistentVolumeClaim ${claim.metadata.name} has another controller, so the retention policy does not apply to it`;
      this.#context.event(statefulsets, set, 'Warning', 'ConflictingController', message);
    }
    const ownerReferences = owner === undefined ? [...others] : [...others, owner];
    const present = claim.metadata.ownerReferences ?? [];
    const hasOwner = owner === undefined || present.some((reference) => equalJson(reference, owner));
    if (hasOwner && present.length === ownerReferences.length) return true;
    if (!hasOwner) {
      const fresh = await client.get(statefulsets, objectKey(set));
      const { uid, generation } = fresh.metadata;
      if (isTerminating(fresh) || uid !== set.metadata.uid || generation !== set.metadata.generation) return false;
    }
    await client.update(persistentvolumeclaims, { ...claim, metadata: { ...claim.metadata, ownerReferences } });
    return true;
  }

  async #report(
    set: StatefulSet,
    verb: Verb,
    what: string,
    write: () => Promise<unknown>,
    done = 'successful',
  ): Promise<void> {
    const subject = `${verb.toLowerCase()} ${what} in StatefulSet ${set.metadata.name}`;
    try {
      await write();
      this.#context.event(statefulsets, set, 'Normal', `Successful${verb}`, `${subject} ${done}`);
    } catch (error) {
      // The cache is behind, or the name is taken. The object's next event queues the set.
      const superseded = verb === 'Create' ? (['AlreadyExists'] as const) : (['NotFound', 'Conflict'] as const);
      if (superseded.some((reason) => isApiError(error, reason)) || isNamespaceTerminating(error)) return;
      this.#context.event(
        statefulsets,
        set,
        'Warning',
        `Failed${verb}`,
        `${subject} failed error: ${errorMessage(error)}`,
      );
      throw error;
    }
  }
}
