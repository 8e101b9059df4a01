import { isApiError } from '../../apimachinery/api-error.ts';
import { isHeld, successorOf } from '../../apimachinery/balsa/successors.ts';
import { isPodActive, isPodAvailable, isPodTerminal } from '../../apimachinery/conditions.ts';
import { keyOf } from '../../apimachinery/object-key.ts';
import { controllerOf } from '../../apimachinery/owner-reference.ts';
import type { KubernetesObject } from '../../apimachinery/resource.ts';
import type { ReplicaSet } from '../../apimachinery/types/apps-v1.ts';
import type { Pod } from '../../apimachinery/types/core-v1.ts';
import { pods } from '../../apimachinery/types/resources.ts';
import { hasData, writeToSameVolume } from '../../apimachinery/written-volumes.ts';
import type { Informer } from '../../client/informer.ts';
import { isNamespaceTerminating } from '../../client/namespace-errors.ts';
import type { WorkQueue } from '../../client/work-queue.ts';
import { errorMessage } from '../../lib/errors.ts';
import { replacementLookups } from '../../node-loss/pods/lookups.ts';
import {
  type ReplacementLookups,
  replacementReasonOf,
  whyNotReplaceable,
} from '../../node-loss/rules/pod-replacement.ts';
import { onlyWriterOf } from '../../node-loss/rules/run-twice.ts';
import { PodBrake } from '../brakes/pod-brake.ts';
import type { ControllerContext } from '../controller-context.ts';
import { revisionAnnotation } from '../deployment/revision.ts';
import { isEmpty } from '../deployment/rollout-limits.ts';
import { DeletedNamespaces } from '../namespace/deleted-namespaces.ts';
import { objectKey } from '../object-key.ts';
import { nextAvailableInMs } from '../workload/availability.ts';
import { claimObjects } from '../workload/claim.ts';
import { Expectations } from '../workload/expectations.ts';
import { PodControl, podFromTemplate } from '../workload/pod-control.ts';
import { watchPodsOf } from '../workload/pod-events.ts';
import { claimCandidates, controlledBy, indexByController } from '../workload/pod-index.ts';
import { isTerminating } from '../workload/pod-state.ts';
import { annotateWriter, Predecessors } from '../workload/predecessors.ts';
import { slowStart } from '../workload/slow-start.ts';
import { sameStatus } from '../workload/status-equal.ts';
import { deleteSurplusFailedPods } from './failed-pods.ts';
import { podsToDelete } from './pod-ranking.ts';
import { type ReplicaKind, replicaSetKind, replicationControllerKind } from './replica-kind.ts';
import { isInterimStatus, replicaStatus } from './replica-status.ts';

/** The most pods created or deleted for one owner in one sync. */
const burstReplicas = 500;
/** The most bytes of pods that are being created for one owner at a time. */
const batchBytes = 2 ** 19;
/** How long a saturated server may hold back an interim status. The next step of a rollout waits for available pods. */
const interimStatusDelayMs = { availability: 1000, other: 3000 };
/** Another set's status does not queue the set that waits for it. */
const rivalCheckMs = 100;

export function startReplicaSetController(context: ControllerContext, workers: number): void {
  new ReplicaController(context, replicaSetKind, workers);
}

export function startReplicationController(context: ControllerContext, workers: number): void {
  new ReplicaController(context, replicationControllerKind, workers);
}

/** Keeps as many pods as each ReplicaSet (or ReplicationController) asks for. */
class ReplicaController<T extends KubernetesObject> {
  readonly #context: ControllerContext;
  readonly #deletedNamespaces: DeletedNamespaces;
  readonly #kind: ReplicaKind<T>;
  readonly #expectations: Expectations;
  readonly #podControl: PodControl;
  readonly #brake: PodBrake;
  readonly #lookups: ReplacementLookups;
  readonly #owners: Informer<T>;
  readonly #pods: Informer<Pod>;
  readonly #queue: WorkQueue;
  /** Keys whose last reconcile left the status to the next. */
  readonly #statusDeferred = new Set<string>();
  readonly #predecessors: Predecessors;

  constructor(context: ControllerContext, kind: ReplicaKind<T>, workers: number) {
    this.#context = context;
    this.#deletedNamespaces = new DeletedNamespaces(context);
    this.#kind = kind;
    this.#expectations = new Expectations(context.clock);
    this.#podControl = new PodControl(context, kind.resource);
    this.#brake = new PodBrake(context, { ownerResource: kind.resource, queue: () => this.#queue });
    this.#lookups = replacementLookups(context);
    this.#predecessors = new Predecessors(context, kind.resource, () => this.#queue);
    this.#queue = context.reconciler(kind.resource.resource, workers, (key) => this.#reconcile(key));
    this.#owners = context.watch(kind.resource, {
      onAdd: (owner) => this.#queue.add(keyOf(owner)),
      onUpdate: (owner, old) => {
        if (owner.metadata?.uid !== old.metadata?.uid) this.#expectations.forget(keyOf(old));
        this.#queue.add(keyOf(owner));
      },
      onDelete: (owner) => {
        this.#expectations.forget(keyOf(owner));
        this.#queue.add(keyOf(owner));
      },
    });
    indexByController(this.#owners);
    this.#pods = watchPodsOf(context, {
      owners: this.#owners,
      ownerResource: kind.resource,
      expectations: this.#expectations,
      queue: () => this.#queue,
      selector: kind.selector,
    });
  }

  async #reconcile(key: string): Promise<void> {
    const wasDeferred = this.#statusDeferred.delete(key);
    const owner = this.#owners.lister.get(key);
    if (owner === undefined) {
      this.#expectations.forget(key);
      this.#predecessors.forget(key);
      return;
    }
    if (this.#deletedNamespaces.postpone(this.#queue, key, owner.metadata?.namespace)) return;
    const mayAct = this.#expectations.satisfiedOrRequeue(key, this.#queue);
    const selector = this.#kind.selector(owner);
    const running = claimCandidates(this.#pods, owner, selector).filter((pod) => !isPodTerminal(pod));
    const claimed = await claimObjects(running, {
      client: this.#context.client,
      resource: pods,
      owner,
      ownerResource: this.#kind.resource,
      matches: (pod) => selector.matches(pod.metadata.labels),
    });
    const active = claimed.filter(isPodActive);
    const waitMs = nextAvailableInMs(active, this.#kind.minReadySeconds(owner), this.#context.now());
    if (waitMs !== undefined) this.#queue.addAfter(key, waitMs);
    let failure: unknown;
    if (mayAct && !isTerminating(owner)) failure = await this.#manage(key, owner, active);
    // A Deployment trusts the counts of an observed generation, so they must include the pods that were created before it.
    const generation = mayAct ? owner.metadata?.generation : this.#kind.status(owner)?.observedGeneration;
    const isResizing =
      generation !== this.#kind.status(owner)?.observedGeneration && active.length !== this.#kind.replicas(owner);
    if (isResizing && failure === undefined && !wasDeferred) {
      // The counts are about to change, so one write reports both them and the generation.
      this.#statusDeferred.add(key);
      return this.#queue.add(key);
    }
    if (isNamespaceTerminating(failure)) failure = undefined;
    await this.#updateStatus(owner, generation, active, claimed.filter(isTerminating).length, failure);
    if (failure !== undefined) throw failure;
    const owned = controlledBy(this.#pods, owner.metadata?.uid ?? '');
    if (!isTerminating(owner)) await deleteSurplusFailedPods(this.#context, owned, this.#kind.replicas(owner));
  }

  /** Creates missing pods or deletes surplus ones. Returns the first error. */
  async #manage(key: string, owner: T, active: readonly Pod[]): Promise<unknown> {
    const replicas = this.#kind.replicas(owner);
    const leaving = active.filter((pod) => this.#isLeaving(pod));
    const staying = active.filter((pod) => !this.#isLeaving(pod));
    if (leaving.length > 0) {
      // Each pod that is being replaced stands in for one that is not available yet. It goes first, to free its quota.
      const nowMs = this.#context.clock.now();
      const available = staying.filter((pod) => isPodAvailable(pod, this.#kind.minReadySeconds(owner), nowMs));
      const relieved = leaving.length - Math.max(0, replicas - available.length);
      if (relieved > 0) return this.#delete(key, owner, leaving, Math.min(relieved, burstReplicas));
    }

    const missing = replicas - staying.length;
    if (missing > 0 && this.#waitsForPredecessor(key, owner)) return undefined;
    if (missing > 0)
      return this.#create(key, owner, Math.min(this.#brake.admitCount(owner, replicas, missing), burstReplicas));
    if (missing < 0) return this.#delete(key, owner, staying, Math.min(-missing, burstReplicas));

    const held = successorOf(owner) === undefined ? staying.find(isHeld) : undefined;
    if (held !== undefined) return this.#release(key, owner, held);
    this.#predecessors.forget(key);
    return undefined;
  }

  /** A kubelet can write the request too, so it counts only for a pod that is safe to run twice. */
  #isLeaving(pod: Pod): boolean {
    const reason = replacementReasonOf(pod);
    if (reason === 'NodeShutdown' && !this.#context.settings.fastFailover) return false;
    return reason !== undefined && whyNotReplaceable(pod, this.#lookups, reason) === undefined;
  }

  #onlyWriterOf(owner: T): string | undefined {
    return onlyWriterOf(owner, this.#kind.replicas(owner), this.#kind.template(owner), this.#lookups);
  }

  /** Whether the owner may not start a pod yet. A set that stands by never waits, because its pod is held. */
  #waitsForPredecessor(key: string, owner: T): boolean {
    const workload = this.#onlyWriterOf(owner);
    if (workload === undefined || successorOf(owner) !== undefined) return false;

    const { uid = '', namespace } = owner.metadata ?? {};
    const candidates = [
      ...controlledBy(this.#pods, uid),
      ...this.#relatedPods(owner),
      ...this.#predecessors
        .writersOf(namespace, workload)
        .filter(({ spec }) => writeToSameVolume(spec, this.#kind.template(owner)?.spec)),
    ].filter((pod) => {
      // A pod that was relabelled has left its workload on purpose.
      const controller = controllerOf(pod);
      return isTerminating(pod) || (controller?.kind === this.#kind.resource.kind && controller.uid !== uid);
    });
    if (this.#predecessors.holdUp(owner, candidates)) return true;

    // The cache may lack a pod that another set has just created or released.
    const hasRival = this.#family(owner).some(
      (set) =>
        set.metadata?.uid !== uid &&
        successorOf(set) === undefined &&
        hasData(this.#kind.template(set)?.spec) &&
        !isEmpty(set as KubernetesObject as ReplicaSet),
    );
    if (hasRival) this.#queue.addAfter(key, rivalCheckMs);
    return hasRival;
  }

  /** Lets the successor start once it is alone. It has no room of its own, so it goes if pods are to run side by side. */
  async #release(key: string, owner: T, held: Pod): Promise<unknown> {
    if (this.#onlyWriterOf(owner) === undefined) return this.#delete(key, owner, [held], 1);
    if (!this.#waitsForPredecessor(key, owner)) await this.#predecessors.release(held);
    return undefined;
  }

  async #create(key: string, owner: T, count: number): Promise<unknown> {
    const template = this.#kind.template(owner);
    if (template === undefined) return undefined;
    this.#expectations.begin(key);
    // The Deployment may have changed since it told this set to stand by.
    const workload = this.#onlyWriterOf(owner) ?? (successorOf(owner) && controllerOf(owner)?.name);
    const createPod = async (): Promise<void> => {
      const wanted = podFromTemplate(template, owner, this.#kind.resource);
      if (workload) annotateWriter(wanted, workload, successorOf(owner));
      const pod = await this.#podControl.create(owner, wanted);
      this.#expectations.expectCreation(key, keyOf(pod));
    };
    const largestBatch = Math.ceil(batchBytes / JSON.stringify(template).length);
    const { error } = await slowStart(count, createPod, largestBatch);
    return error;
  }

  async #delete(key: string, owner: T, active: readonly Pod[], count: number): Promise<unknown> {
    const chosen = podsToDelete(active, this.#relatedPods(owner), count, this.#context.now());
    this.#expectations.begin(key, chosen.map(keyOf));
    return this.#podControl.deleteExpected(owner, chosen, this.#expectations);
  }

  /** Pods of every set with the same controller, such as the old and the new one of a rollout. */
  #relatedPods(owner: T): Pod[] {
    return this.#family(owner).flatMap((member) => controlledBy(this.#pods, member.metadata?.uid ?? ''));
  }

  #family(owner: T): readonly T[] {
    const controller = controllerOf(owner);
    return controller === undefined ? [] : controlledBy(this.#owners, controller.uid);
  }

  /** A Deployment deletes as many pods of an old set as its status calls unavailable, so that count must not lag. */
  #isOldSet(owner: T): boolean {
    const revision = ({ metadata }: T): number => Number(metadata?.annotations?.[revisionAnnotation]);
    return this.#family(owner).some((member) => revision(member) > revision(owner));
  }

  async #updateStatus(
    owner: T,
    generation: number | undefined,
    active: readonly Pod[],
    terminating: number,
    failure: unknown,
  ): Promise<void> {
    const statusOf = (fresh: T) =>
      replicaStatus({
        old: this.#kind.status(fresh),
        generation,
        template: this.#kind.template(fresh),
        desired: this.#kind.replicas(fresh),
        minReadySeconds: this.#kind.minReadySeconds(fresh),
        active,
        terminating: this.#kind.countsTerminating ? terminating : undefined,
        error: failure === undefined ? undefined : errorMessage(failure),
        now: this.#context.now(),
      });
    const write = async (fresh: T): Promise<void> => {
      const status = statusOf(fresh);
      const old = this.#kind.status(fresh);
      if (sameStatus(status, old)) return;
      const isInterim = isInterimStatus(status, old, this.#kind.replicas(fresh));
      const change = (status.availableReplicas ?? 0) > (old?.availableReplicas ?? 0) ? 'availability' : 'other';
      const canWait = isInterim && !(change === 'availability' && this.#isOldSet(owner));
      if (canWait && this.#queue.postpone(keyOf(owner), interimStatusDelayMs[change])) return;
      await this.#context.client.update(this.#kind.resource, this.#kind.withStatus(fresh, status), {
        subresource: 'status',
      });
    };
    try {
      await write(owner);
    } catch (error) {
      if (isApiError(error, 'NotFound')) return;
      if (!isApiError(error, 'Conflict')) throw error;
      const fresh = await this.#context.client.get(this.#kind.resource, objectKey(owner));
      if (fresh.metadata?.uid === owner.metadata?.uid) await write(fresh);
    }
  }
}
