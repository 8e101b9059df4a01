import { unlessNotFound } from '../../apimachinery/api-error.ts';
import { keyOf } from '../../apimachinery/object-key.ts';
import { isControlledBy } from '../../apimachinery/owner-reference.ts';
import type { ControllerRevision, StatefulSet, StatefulSetStatus } from '../../apimachinery/types/apps-v1.ts';
import type { PersistentVolumeClaim, Pod } from '../../apimachinery/types/core-v1.ts';
import { persistentvolumeclaims, pods, statefulsets } from '../../apimachinery/types/resources.ts';
import type { Informer } from '../../client/informer.ts';
import { specSelector } from '../../client/label-index.ts';
import type { WorkQueue } from '../../client/work-queue.ts';
import { PodBrake } from '../brakes/pod-brake.ts';
import type { ControllerContext } from '../controller-context.ts';
import { objectKey } from '../object-key.ts';
import { nextAvailableInMs } from '../workload/availability.ts';
import { claimObjects } from '../workload/claim.ts';
import { Expectations } from '../workload/expectations.ts';
import { watchPodsOf } from '../workload/pod-events.ts';
import { claimCandidates } from '../workload/pod-index.ts';
import { isTerminating } from '../workload/pod-state.ts';
import { RevisionHistory } from '../workload/revision-history.ts';
import { slowStart } from '../workload/slow-start.ts';
import { omitZero, sameStatus } from '../workload/status-equal.ts';
import { planSteps, type StatefulSetStep } from './stateful-plan.ts';
import { isCondemned, ordinalOf, revisionOfPod, statefulPod } from './stateful-pod.ts';
import { StatefulPodControl } from './stateful-pod-control.ts';
import { statefulSetStatus } from './stateful-status.ts';

/** Indexes sets by the keys of their claims, less the ordinal. */
const byClaimPrefix = 'claim-prefix';
const withoutOrdinal = (key: string): string => key.slice(0, key.lastIndexOf('-'));
const isUpdate = (step: StatefulSetStep): boolean => step.kind === 'delete' && step.why === 'update';

const recreationEvents = {
  failed: { type: 'Warning', reason: 'RecreatingFailedPod', state: 'failed' },
  succeeded: { type: 'Normal', reason: 'RecreatingTerminatedPod', state: 'terminated' },
} as const;

export function startStatefulSetController(context: ControllerContext, workers: number): void {
  new StatefulSetController(context, workers);
}

class StatefulSetController {
  readonly #context: ControllerContext;
  readonly #queue: WorkQueue;
  readonly #sets: Informer<StatefulSet>;
  readonly #pods: Informer<Pod>;
  readonly #control: StatefulPodControl;
  readonly #brake: PodBrake;
  readonly #history: RevisionHistory;
  /** Keys of cached pods whose deletion was sent. */
  readonly #deleted = new Set<string>();

  constructor(context: ControllerContext, workers: number) {
    this.#context = context;
    this.#queue = context.reconciler('statefulset', workers, (key) => this.#reconcile(key));
    const enqueue = (set: StatefulSet): void => this.#queue.add(keyOf(set));
    this.#sets = context.watch(statefulsets, { onAdd: enqueue, onUpdate: enqueue, onDelete: enqueue });
    this.#history = new RevisionHistory(context, statefulsets, 'controller.kubernetes.io/hash', (key) =>
      this.#queue.add(key),
    );
    this.#control = new StatefulPodControl(context);
    const placeOf = ({ metadata: { name = '' } }: Pod): string => name.slice(name.lastIndexOf('-') + 1);
    this.#brake = new PodBrake(context, { ownerResource: statefulsets, queue: () => this.#queue, placeOf });
    this.#sets.addIndex(byClaimPrefix, ({ metadata, spec }) =>
      (spec.volumeClaimTemplates ?? []).map((claim) => `${metadata.namespace}/${claim.metadata.name}-${metadata.name}`),
    );
    const claimChanged = (claim: PersistentVolumeClaim): void => {
      for (const set of this.#sets.lister.byIndex(byClaimPrefix, withoutOrdinal(keyOf(claim)))) enqueue(set);
    };
    context.watch(persistentvolumeclaims, { onAdd: claimChanged, onUpdate: claimChanged, onDelete: claimChanged });
    context.watch(pods, {
      onDelete: (pod) => {
        this.#deleted.delete(keyOf(pod));
        // A pod that the set does not own may have held the name of one of its ordinals.
        const set = this.#sets.lister.get(withoutOrdinal(keyOf(pod)));
        if (set !== undefined) enqueue(set);
      },
    });
    this.#pods = watchPodsOf(context, {
      owners: this.#sets,
      ownerResource: statefulsets,
      // Names are fixed, so doing something twice fails instead of doubling: there is nothing to expect.
      expectations: new Expectations(context.clock),
      queue: () => this.#queue,
      selector: specSelector,
    });
  }

  async #reconcile(key: string): Promise<void> {
    const set = this.#sets.lister.get(key);
    if (set === undefined) return;
    const revisions = await this.#history.list(set);
    const members = await claimObjects(claimCandidates(this.#pods, set, specSelector(set)), {
      client: this.#context.client,
      resource: pods,
      owner: set,
      ownerResource: statefulsets,
      matches: (pod) => specSelector(set).matches(pod.metadata.labels) && ordinalOf(set, pod) !== undefined,
    });
    const now = this.#context.now();
    if (isTerminating(set)) {
      // The garbage collector deletes its revisions, so none is created.
      const { currentRevision = '', updateRevision = '' } = set.status ?? {};
      return this.#writeStatus(set, statefulSetStatus(set, members, currentRevision, updateRevision, now.getTime()));
    }
    const updateRevision = await this.#history.current(set, revisions, (collisionCount) =>
      this.#writeStatus(set, { ...set.status, replicas: set.status?.replicas ?? 0, collisionCount }),
    );
    const currentName = set.status?.currentRevision;
    const currentRevision = (currentName && (await this.#history.named(set, revisions, currentName))) || updateRevision;
    const waitMs = nextAvailableInMs(members, set.spec.minReadySeconds, now);
    if (waitMs !== undefined) this.#queue.addAfter(key, waitMs);

    const names = [currentRevision.metadata.name ?? '', updateRevision.metadata.name ?? ''] as const;
    const status = statefulSetStatus(set, members, ...names, now.getTime());
    // A partition keeps pods at the current revision, so that is stored before the first pod is created.
    if (!currentName) return this.#writeStatus(set, status);
    try {
      await this.#act(set, members, currentRevision, updateRevision);
    } finally {
      await this.#writeStatus(set, status);
    }
    await this.#history.truncate(set, revisions, new Set([...names, ...members.map(revisionOfPod)]));
  }

  async #act(
    set: StatefulSet,
    members: readonly Pod[],
    current: ControllerRevision,
    update: ControllerRevision,
  ): Promise<void> {
    const planned = planSteps({
      set,
      pods: await this.#withOwnDeletions(set, members),
      updateRevision: update.metadata.name ?? '',
      currentReplicas: set.status?.currentReplicas ?? 0,
      now: this.#context.now(),
    });
    const steps = this.#admitted(set, planned);
    const scalingDown = steps.some((step) => step.kind === 'delete' && step.why === 'scale');
    const outcomes = await Promise.allSettled(
      members.map(async (pod) => {
        // A claim that was deleted together with its pod may have gone only after the pod was replaced.
        const needsClaims = pod.status?.phase === 'Pending' && !isTerminating(pod) && !isCondemned(set, pod);
        if (needsClaims) await this.#control.createClaims(set, pod);
        await this.#control.applyRetentionPolicy(set, pod, scalingDown || isTerminating(pod));
      }),
    );
    // No pod is taken down for an update while another cannot be created.
    for (const batch of [steps.filter((step) => !isUpdate(step)), steps.filter(isUpdate)]) {
      const { error } = await slowStart(batch.length, (i) =>
        this.#step(set, batch[i] as StatefulSetStep, current, update),
      );
      if (error !== undefined) throw error;
    }
    for (const outcome of outcomes) if (outcome.status === 'rejected') throw outcome.reason;
  }

  /** Leaves out the creations that the brake holds back. No pod is taken down for an update meanwhile. */
  #admitted(set: StatefulSet, steps: readonly StatefulSetStep[]): readonly StatefulSetStep[] {
    const wanted = steps.flatMap((step) => (step.kind === 'create' ? String(step.ordinal) : []));
    const admitted = new Set(this.#brake.admit(set, set.spec.replicas ?? 1, wanted));
    if (admitted.size === wanted.length) return steps;
    return steps.filter((step) => (step.kind === 'create' ? admitted.has(String(step.ordinal)) : !isUpdate(step)));
  }

  /** Reads from the API the pods whose deletion was sent and is not in the cache, so that they do not count as available. */
  async #withOwnDeletions(set: StatefulSet, members: readonly Pod[]): Promise<readonly Pod[]> {
    const unseen = members.filter((pod) => this.#deleted.has(keyOf(pod)) && !isTerminating(pod));
    if (unseen.length === 0) return members;
    const result = new Set(members);
    for (const pod of unseen) {
      result.delete(pod);
      const fresh = await unlessNotFound(this.#context.client.get(pods, objectKey(pod)));
      if (fresh === undefined) continue;
      if (isControlledBy(fresh, set)) result.add(fresh);
      if (fresh.metadata.resourceVersion === pod.metadata.resourceVersion) this.#deleted.delete(keyOf(pod));
    }
    return [...result];
  }

  #step(
    set: StatefulSet,
    step: StatefulSetStep,
    current: ControllerRevision,
    update: ControllerRevision,
  ): Promise<void> {
    if (step.kind === 'create')
      return this.#control.create(set, statefulPod(set, step.updated ? update : current, step.ordinal));
    if (step.kind === 'repair') return this.#control.repair(set, step.pod, step.ordinal);
    if (step.why === 'failed' || step.why === 'succeeded') {
      const { type, reason, state } = recreationEvents[step.why];
      const message = `StatefulSet ${keyOf(set)} is recreating ${state} Pod ${step.pod.metadata.name}`;
      this.#context.event(statefulsets, set, type, reason, message);
    }
    if (this.#pods.lister.get(keyOf(step.pod)) !== undefined) this.#deleted.add(keyOf(step.pod));
    return this.#control.delete(set, step.pod);
  }

  async #writeStatus(set: StatefulSet, status: StatefulSetStatus): Promise<void> {
    if (sameStatus(status, set.status)) return;
    const trimmed = omitZero(status, ['replicas', 'availableReplicas', 'collisionCount']);
    await this.#context.client.update(statefulsets, { ...set, status: trimmed }, { subresource: 'status' });
  }
}
