import { isTooLate, unlessNotFound } from '../../apimachinery/api-error.ts';
import { isHeld, successorAnnotation, successorOf } from '../../apimachinery/balsa/successors.ts';
import { findCondition, isPodTerminal } from '../../apimachinery/conditions.ts';
import { keyOf } from '../../apimachinery/object-key.ts';
import { controllerOf } from '../../apimachinery/owner-reference.ts';
import type { Deployment, ReplicaSet } from '../../apimachinery/types/apps-v1.ts';
import type { Node, Pod } from '../../apimachinery/types/core-v1.ts';
import { deployments, nodes, pods, replicasets } from '../../apimachinery/types/resources.ts';
import { hasData } from '../../apimachinery/written-volumes.ts';
import type { Informer } from '../../client/informer.ts';
import { selecting, specSelector } from '../../client/label-index.ts';
import type { WorkQueue } from '../../client/work-queue.ts';
import { whyNoSurge } from '../../node-loss/rules/run-twice.ts';
import type { ControllerContext } from '../controller-context.ts';
import { joinKey, objectKey } from '../object-key.ts';
import { claimSelected } from '../workload/claim.ts';
import { refersTo } from '../workload/owner-reference.ts';
import { controlledBy, indexByController } from '../workload/pod-index.ts';
import { isTerminating } from '../workload/pod-state.ts';
import { oneWriterOptOut, oneWriterReason } from '../workload/predecessors.ts';
import { sameStatus } from '../workload/status-equal.ts';
import { newCondition, progressing, reasons, setCondition } from './deployment-conditions.ts';
import {
  countedStatus,
  isComplete,
  isInterimStatus,
  progressDeadlineMs,
  rolloutStatus,
  stallCheckInMs,
} from './deployment-status.ts';
import { needsHandover, planHandover } from './handover.ts';
import { type Rollout, syncReplicaSets, updateDeploymentStatus } from './new-replica-set.ts';
import { isScalingEvent, scaleSets } from './proportional-scaling.ts';
import { ReplicaSetWriter } from './replica-set-writer.ts';
import { revisionOf, sameAnnotations, withReplicasAnnotations } from './revision.ts';
import { type Resize, resizeNew, resizeOld } from './rolling-update.ts';
import {
  activeSets,
  compareCreation,
  desiredReplicas,
  isEmpty,
  isRollingUpdate,
  maxSurge,
  replicasOf,
} from './rollout-limits.ts';

const cacheCheckIntervalMs = 1000;
const handoverCheckMs = 10_000;
/** How long a saturated server may hold back an interim status. */
const interimStatusDelayMs = 3000;

export function startDeploymentController(context: ControllerContext, workers: number): void {
  new DeploymentController(context, workers);
}

class DeploymentController {
  readonly #context: ControllerContext;
  readonly #deployments: Informer<Deployment>;
  readonly #sets: Informer<ReplicaSet>;
  readonly #pods: Informer<Pod>;
  readonly #nodes: Informer<Node>;
  readonly #writer: ReplicaSetWriter;
  readonly #queue: WorkQueue;

  constructor(context: ControllerContext, workers: number) {
    this.#context = context;
    this.#queue = context.reconciler('deployments', workers, (key) => this.#reconcile(key));
    const enqueue = (deployment: Deployment): void => this.#queue.add(keyOf(deployment));
    this.#deployments = context.watch(deployments, { onAdd: enqueue, onUpdate: enqueue, onDelete: enqueue });
    this.#sets = context.watch(replicasets, {
      onAdd: (set) => this.#setChanged(set),
      onUpdate: (set, old) => {
        if (set.metadata.resourceVersion === old.metadata.resourceVersion) return;
        if (controllerOf(set)?.uid !== controllerOf(old)?.uid) this.#queueOwner(old);
        this.#setChanged(set);
      },
      onDelete: (set) => this.#queueOwner(set),
    });
    indexByController(this.#sets);
    this.#writer = new ReplicaSetWriter(context.client, this.#sets);
    this.#pods = context.watch(pods, {
      onUpdate: (pod) => this.#podChanged(pod),
      onDelete: (pod) => this.#podDeleted(pod),
    });
    this.#nodes = context.informer(nodes);
    indexByController(this.#pods);
  }

  #setChanged(set: ReplicaSet): void {
    if (controllerOf(set) !== undefined) {
      this.#queueOwner(set);
      return;
    }
    for (const deployment of selecting(this.#deployments, specSelector, set)) this.#queue.add(keyOf(deployment));
  }

  #ownerOf(set: ReplicaSet): Deployment | undefined {
    const reference = controllerOf(set);
    if (reference === undefined || !refersTo(reference, deployments)) return undefined;
    const owner = this.#deployments.lister.get(joinKey(set.metadata.namespace, reference.name));
    return owner?.metadata.uid === reference.uid ? owner : undefined;
  }

  #queueOwner(set: ReplicaSet): void {
    const owner = this.#ownerOf(set);
    if (owner !== undefined) this.#queue.add(keyOf(owner));
  }

  #ownerOfPod(pod: Pod): Deployment | undefined {
    const reference = controllerOf(pod);
    if (reference === undefined || !refersTo(reference, replicasets)) return undefined;
    const set = this.#sets.lister.get(joinKey(pod.metadata.namespace, reference.name));
    return set && this.#ownerOf(set);
  }

  /** A handover waits for the successor to be prepared, which changes no replica set. */
  #podChanged(pod: Pod): void {
    const owner = isHeld(pod) ? this.#ownerOfPod(pod) : undefined;
    if (owner !== undefined) this.#queue.add(keyOf(owner));
  }

  /** A Recreate rollout waits for the last old pod to be gone, which changes no replica set. */
  #podDeleted(pod: Pod): void {
    const owner = this.#ownerOfPod(pod);
    if (owner !== undefined && !isRollingUpdate(owner)) this.#queue.add(keyOf(owner));
  }

  async #reconcile(key: string): Promise<void> {
    if (await this.#writer.isCacheBehind(key)) return this.#queue.addAfter(key, cacheCheckIntervalMs);
    const cached = this.#deployments.lister.get(key);
    if (cached === undefined) return;
    if (specSelector(cached).isEverything) return this.#refuseEmptySelector(cached);

    const { client } = this.#context;
    const sets = await claimSelected(this.#sets, {
      client,
      resource: replicasets,
      owner: cached,
      ownerResource: deployments,
    });
    if (isTerminating(cached)) {
      const rollout = await syncReplicaSets(this.#context, cached, sets);
      return this.#writeCounts(rollout);
    }
    const deployment = await this.#syncPausedCondition(cached);
    if (needsHandover(deployment, sets)) return this.#handOver(deployment, sets);
    if (deployment.spec.paused === true || isScalingEvent(deployment, sets)) return this.#scale(deployment, sets);
    return isRollingUpdate(deployment) ? this.#rollingUpdate(deployment, sets) : this.#recreate(deployment, sets);
  }

  async #refuseEmptySelector(deployment: Deployment): Promise<void> {
    const message = 'This deployment is selecting all pods. A non-empty selector is required.';
    this.#context.event(deployments, deployment, 'Warning', 'SelectingAll', message);
    const { generation } = deployment.metadata;
    if (generation === undefined || (deployment.status?.observedGeneration ?? 0) >= generation) return;
    await updateDeploymentStatus(this.#context, deployment, { ...deployment.status, observedGeneration: generation });
  }

  /** Records a pause in the conditions, so that time spent paused does not count as a lack of progress. */
  async #syncPausedCondition(deployment: Deployment): Promise<Deployment> {
    if (progressDeadlineMs(deployment) === undefined) return deployment;
    const conditions = deployment.status?.conditions ?? [];
    const current = findCondition(conditions, progressing);
    if (current?.reason === reasons.timedOut) return deployment;
    const known = current?.reason === reasons.paused;
    const paused = deployment.spec.paused === true;
    if (paused === known) return deployment;
    const condition = paused
      ? newCondition(progressing, 'Unknown', reasons.paused, 'Deployment is paused', this.#context.now())
      : newCondition(progressing, 'Unknown', reasons.resumed, 'Deployment is resumed', this.#context.now());
    return updateDeploymentStatus(this.#context, deployment, {
      ...deployment.status,
      conditions: setCondition(conditions, condition),
    });
  }

  /** Paused, or scaled: sizes change, the rollout does not move. */
  async #scale(deployment: Deployment, sets: readonly ReplicaSet[]): Promise<void> {
    const rollout = await syncReplicaSets(this.#context, deployment, sets);
    await this.#resize(rollout.deployment, scaleSets(rollout.deployment, rollout.newSet, rollout.old));
    if (deployment.spec.paused === true) await this.#deleteHistory(rollout.deployment, rollout.old);
    await this.#writeCounts(rollout);
  }

  async #handOver(deployment: Deployment, sets: readonly ReplicaSet[]): Promise<void> {
    const isPaused = deployment.spec.paused === true;
    const writer = isPaused ? undefined : this.#writer;
    const rollout = await syncReplicaSets(this.#context, deployment, sets, writer, { startsEmpty: true });
    const { newSet, old } = rollout;
    const resizes = planHandover(rollout.deployment, newSet, old, { pods: this.#pods, nodes: this.#nodes });
    await this.#advance(rollout, resizes);

    if (resizes.some((resize) => resize.successorOf !== undefined)) {
      const cause = hasData(deployment.spec.template.spec) ? 'writes to a volume' : 'has a host port';
      const order = `The only replica ${cause}, so its old pod stops before the new one starts. It serves until the new pod has a node and its images`;
      const optOut = whyNoSurge(deployment) === undefined ? `. ${oneWriterOptOut}` : '';
      this.#context.event(deployments, deployment, 'Normal', oneWriterReason, order + optOut);
    }
    // A node that turns Ready again queues no Deployment.
    if (!isPaused) this.#queue.addAfter(keyOf(deployment), handoverCheckMs);
    return isPaused ? this.#writeCounts(rollout) : this.#writeRollout(rollout);
  }

  async #rollingUpdate(deployment: Deployment, sets: readonly ReplicaSet[]): Promise<void> {
    const rollout = await syncReplicaSets(this.#context, deployment, sets, this.#writer);
    const { newSet, old } = rollout;
    if (newSet === undefined) throw new Error('internal error: the rollout has no new ReplicaSet');
    const current = rollout.deployment;
    const grown = resizeNew(current, [...old, newSet], newSet);
    if (grown !== undefined) {
      await this.#advance(rollout, [grown]);
      return this.#writeRollout(rollout);
    }
    const shrunk = resizeOld(current, activeSets(old), newSet);
    if (shrunk.length > 0) await this.#advance(rollout, shrunk);
    else if (isComplete(current, current.status)) await this.#deleteHistory(current, old);
    return this.#writeRollout(rollout);
  }

  async #recreate(deployment: Deployment, sets: readonly ReplicaSet[]): Promise<void> {
    let rollout = await syncReplicaSets(this.#context, deployment, sets);
    const active = activeSets(rollout.old);
    if (active.length > 0) {
      await this.#advance(
        rollout,
        active.map((set) => ({ set, replicas: 0 })),
      );
      return this.#writeRollout(rollout);
    }
    if (this.#oldPodsRunning(rollout.old)) return this.#writeRollout(rollout);
    if (rollout.newSet === undefined)
      rollout = await syncReplicaSets(this.#context, rollout.deployment, sets, this.#writer);
    const { newSet } = rollout;
    if (newSet === undefined) throw new Error('internal error: the rollout has no new ReplicaSet');
    await this.#advance(rollout, [{ set: newSet, replicas: desiredReplicas(rollout.deployment) }]);
    if (isComplete(rollout.deployment, rollout.deployment.status)) {
      await this.#deleteHistory(rollout.deployment, rollout.old);
    }
    return this.#writeRollout(rollout);
  }

  #oldPodsRunning(old: readonly ReplicaSet[]): boolean {
    if (!old.every(isEmpty)) return true;
    return old.some((set) => controlledBy(this.#pods, set.metadata.uid ?? '').some((pod) => !isPodTerminal(pod)));
  }

  /** A step of a rollout. If it is refused, the status is still written, so that the rollout can miss its deadline. */
  async #advance(rollout: Rollout, resizes: readonly Resize[]): Promise<void> {
    try {
      await this.#resize(rollout.deployment, resizes);
    } catch (error) {
      if (!isTooLate(error) && rollout.deployment.spec.paused !== true) await this.#writeRollout(rollout);
      throw error;
    }
  }

  /** Sets the sizes, and the annotations that say what they were reckoned from. */
  async #resize(deployment: Deployment, resizes: readonly Resize[]): Promise<void> {
    const desired = desiredReplicas(deployment);
    for (const { set, replicas, successorOf: incumbent } of resizes) {
      const before = replicasOf(set);
      const { [successorAnnotation]: _, ...others } = set.metadata.annotations ?? {};
      const annotations = withReplicasAnnotations(
        incumbent === undefined ? others : { ...others, [successorAnnotation]: incumbent },
        desired,
        desired + maxSurge(deployment),
      );
      const staysEmpty = replicas === 0 && successorOf(set) === undefined;
      if (before === replicas && (staysEmpty || sameAnnotations(annotations, set.metadata.annotations))) continue;
      await this.#writer.write('update', deployment, {
        ...set,
        metadata: { ...set.metadata, annotations: { ...annotations } },
        spec: { ...set.spec, replicas },
      });
      if (before === replicas) continue;
      const direction = replicas > before ? 'up' : 'down';
      const message = `Scaled ${direction} replica set ${set.metadata.name} from ${before} to ${replicas}`;
      this.#context.event(deployments, deployment, 'Normal', 'ScalingReplicaSet', message);
    }
  }

  /** Deletes old, empty sets beyond `revisionHistoryLimit`, the lowest revisions first. */
  async #deleteHistory(deployment: Deployment, old: readonly ReplicaSet[]): Promise<void> {
    const limit = deployment.spec.revisionHistoryLimit;
    if (limit === undefined || limit === 2 ** 31 - 1) return;
    const candidates = old.filter((set) => !isTerminating(set));
    const surplus = candidates.length - limit;
    if (surplus <= 0) return;
    candidates.sort((a, b) => Number(revisionOf(a) - revisionOf(b)) || compareCreation(a, b));
    for (const set of candidates.slice(0, surplus)) {
      if (!isEmpty(set)) continue;
      // The cache may be behind a rollback that has scaled this set up again.
      const { uid = '', resourceVersion = '' } = set.metadata;
      const options = { propagationPolicy: 'Background', preconditions: { uid, resourceVersion } } as const;
      await unlessNotFound(this.#context.client.delete(replicasets, objectKey(set), options));
    }
  }

  async #writeCounts({ deployment, newSet, old }: Rollout): Promise<void> {
    const all = newSet === undefined ? old : [...old, newSet];
    const status = countedStatus(deployment, all, newSet, this.#context.now());
    if (sameStatus(status, deployment.status)) return;
    await updateDeploymentStatus(this.#context, deployment, status);
  }

  async #writeRollout({ deployment, newSet, old }: Rollout): Promise<void> {
    const all = newSet === undefined ? old : [...old, newSet];
    const status = rolloutStatus(deployment, all, newSet, this.#context.now());
    if (!sameStatus(status, deployment.status)) {
      if (isInterimStatus(deployment, status) && this.#queue.postpone(keyOf(deployment), interimStatusDelayMs)) return;
      await updateDeploymentStatus(this.#context, deployment, status);
      return;
    }
    const wait = stallCheckInMs(deployment, status, this.#context.now());
    if (wait !== undefined) this.#queue.addAfter(keyOf(deployment), wait);
  }
}
