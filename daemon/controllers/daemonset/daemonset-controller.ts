import { isHeld } from '../../apimachinery/balsa/successors.ts';
import { isPodActive, isPodAvailable, isPodReady, isPodTerminal } from '../../apimachinery/conditions.ts';
import { stableStringify } from '../../apimachinery/hash.ts';
import { keyOf } from '../../apimachinery/object-key.ts';
import type { DaemonSet, DaemonSetStatus } from '../../apimachinery/types/apps-v1.ts';
import type { Node, Pod } from '../../apimachinery/types/core-v1.ts';
import { daemonsets, nodes, pods } from '../../apimachinery/types/resources.ts';
import type { Informer } from '../../client/informer.ts';
import { specSelector } from '../../client/label-index.ts';
import { isNamespaceTerminating } from '../../client/namespace-errors.ts';
import type { WorkQueue } from '../../client/work-queue.ts';
import { backoffMs } from '../../lib/backoff.ts';
import { needsOneWriter } from '../../node-loss/rules/run-twice.ts';
import { PodBrake } from '../brakes/pod-brake.ts';
import type { ControllerContext } from '../controller-context.ts';
import { nextAvailableInMs } from '../workload/availability.ts';
import { claimSelected } from '../workload/claim.ts';
import { Expectations } from '../workload/expectations.ts';
import { PodControl } from '../workload/pod-control.ts';
import { watchPodsOf } from '../workload/pod-events.ts';
import { isTerminating } from '../workload/pod-state.ts';
import {
  annotateWriter,
  canTakeOver,
  oneWriterOptOut,
  oneWriterReason,
  Predecessors,
} from '../workload/predecessors.ts';
import { RevisionHistory } from '../workload/revision-history.ts';
import { slowStart } from '../workload/slow-start.ts';
import { omitZero, sameStatus } from '../workload/status-equal.ts';
import { compareAge, type DaemonPlanInput, planPlacement, planUpdate } from './daemon-plan.ts';
import { daemonPod, hashLabel, isUpdated, nodeFitness, targetNode } from './daemon-pod.ts';

/** The most pods created or deleted for one set in one sync. */
const burstReplicas = 250;
/** A node whose pods keep failing gets the next one after a while that doubles each time. */
const failedPodBackoff = { initialMs: 1_000, maxMs: 15 * 60_000 };

type FailuresByNode = Map<string | undefined, { readonly count: number; readonly until: number }>;

const isUnderPressure = ({ spec }: Node): boolean =>
  spec?.taints?.some(({ key }) => /^node\.kubernetes\.io\/(disk|memory|pid)-pressure$/.test(key)) ?? false;

export function startDaemonSetController(context: ControllerContext, workers: number): void {
  new DaemonSetController(context, workers);
}

class DaemonSetController {
  readonly #context: ControllerContext;
  readonly #queue: WorkQueue;
  readonly #sets: Informer<DaemonSet>;
  readonly #pods: Informer<Pod>;
  readonly #nodes: Informer<Node>;
  readonly #expectations: Expectations;
  readonly #control: PodControl;
  readonly #brake: PodBrake;
  readonly #predecessors: Predecessors;
  readonly #history: RevisionHistory;
  /** By the set's key and the node. A change of the spec, which may be the cure, clears a set's entries. */
  readonly #failures = new Map<string, FailuresByNode>();

  constructor(context: ControllerContext, workers: number) {
    this.#context = context;
    this.#expectations = new Expectations(context.clock);
    this.#control = new PodControl(context, daemonsets);
    const placeOf = (pod: Pod): string => targetNode(pod) ?? '';
    this.#brake = new PodBrake(context, { ownerResource: daemonsets, queue: () => this.#queue, placeOf });
    this.#predecessors = new Predecessors(context, daemonsets, () => this.#queue);
    this.#history = new RevisionHistory(context, daemonsets, hashLabel, (key) => this.#queue.add(key));
    this.#queue = context.reconciler('daemonset', workers, (key) => this.#reconcile(key));
    const enqueue = (set: DaemonSet): void => this.#queue.add(keyOf(set));
    this.#sets = context.watch(daemonsets, {
      onAdd: enqueue,
      onUpdate: (set, old) => {
        if (set.metadata.generation !== old.metadata.generation) this.#failures.delete(keyOf(set));
        enqueue(set);
      },
      onDelete: (set) => {
        this.#failures.delete(keyOf(set));
        this.#expectations.forget(keyOf(set));
        enqueue(set);
      },
    });
    const all = (): void => {
      // The DaemonSets are queued in batches, because each reconcile visits every node.
      for (const set of this.#sets.lister.list()) this.#queue.addBatched(keyOf(set));
    };
    this.#nodes = context.watch(nodes, {
      onAdd: all,
      onUpdate: (node, old) => {
        const facts = (n: Node): string => stableStringify([n.metadata.labels, n.spec?.taints, n.spec?.unschedulable]);
        // The node has refused each new pod during its shortage, which says nothing about the next one.
        if (isUnderPressure(old) && !isUnderPressure(node))
          for (const failures of this.#failures.values()) failures.delete(node.metadata.name);
        if (facts(node) !== facts(old)) all();
      },
      onDelete: all,
    });
    this.#pods = watchPodsOf(context, {
      owners: this.#sets,
      ownerResource: daemonsets,
      expectations: this.#expectations,
      queue: () => this.#queue,
      selector: specSelector,
    });
  }

  async #reconcile(key: string): Promise<void> {
    const set = this.#sets.lister.get(key);
    if (set === undefined) {
      this.#expectations.forget(key);
      return;
    }
    if (specSelector(set).isEverything) {
      const message = 'This daemon set is selecting all pods. A non-empty selector is required.';
      this.#context.event(daemonsets, set, 'Warning', 'SelectingAll', message);
      return;
    }
    if (isTerminating(set)) return;
    const mayAct = this.#expectations.satisfiedOrRequeue(key, this.#queue);
    const revisions = await this.#history.list(set);
    const current = await this.#history.current(set, revisions, (collisionCount) =>
      this.#writeStatus(set, { ...emptyStatus, ...set.status, collisionCount }),
    );
    const hash = this.#history.hashOf(current);
    const { client } = this.#context;
    const members = await claimSelected(this.#pods, { client, resource: pods, owner: set, ownerResource: daemonsets });
    const input = {
      set,
      hash,
      nodes: this.#nodes.lister.list(),
      podsByNode: byNode(members),
      now: this.#context.now(),
      canTakeOver: (pod: Pod) => canTakeOver(pod, this.#nodes),
    };
    const waitMs = nextAvailableInMs(members, set.spec.minReadySeconds, input.now);
    if (waitMs !== undefined) this.#queue.addAfter(key, waitMs);

    const failure = mayAct ? await this.#act(key, input) : undefined;
    const observedGeneration = (mayAct ? set.metadata.generation : set.status?.observedGeneration) ?? 0;
    await this.#writeStatus(set, { ...statusOf(input), observedGeneration });
    if (failure !== undefined) throw failure;
    if (!mayAct) return;
    const hashes = new Set(members.map((pod) => pod.metadata.labels?.[hashLabel]));
    const old = revisions.filter((revision) => revision.metadata.name !== current.metadata.name);
    const inUse = old.filter((revision) => hashes.has(this.#history.hashOf(revision)));
    await this.#history.truncate(set, old, new Set(inUse.map(({ metadata }) => metadata.name ?? '')), inUse.length);
  }

  /** Places pods first; the update goes on once every node is as it should be but for the version. */
  async #act(key: string, input: DaemonPlanInput): Promise<unknown> {
    const { set } = input;
    await this.#releaseSuccessors(input);
    const placement = planPlacement(input);
    const delayed = new Set(placement.failed.filter((pod) => this.#backsOff(key, pod)));
    this.#announce(
      set,
      'Warning',
      'FailedDaemonPod',
      'failed',
      placement.failed.filter((pod) => !delayed.has(pod)),
    );
    this.#announce(set, 'Normal', 'SucceededDaemonPod', 'succeeded', placement.succeeded);
    const doomed = placement.delete.filter((pod) => !delayed.has(pod));
    if (placement.create.length > 0 || doomed.length > 0) return this.#sync(key, input, placement.create, doomed);
    const update = planUpdate(input);
    return this.#sync(key, input, update.create, update.delete);
  }

  /** A held pod starts once it is the only pod of its node that may ever run. */
  async #releaseSuccessors({ podsByNode }: DaemonPlanInput): Promise<void> {
    for (const members of podsByNode.values()) {
      const [only, ...others] = members.filter((pod) => isPodActive(pod) || this.#predecessors.mayWrite(pod));
      if (only !== undefined && others.length === 0 && isHeld(only)) await this.#predecessors.release(only);
    }
  }

  /** In a surge, a writer's new pod is held for as long as another pod of its node may write. */
  #newPod({ set, hash, podsByNode }: DaemonPlanInput, nodeName: string): Pod {
    const pod = daemonPod(set, nodeName, hash);
    if (!needsOneWriter(set.spec.template)) return pod;

    const waits = podsByNode.get(nodeName)?.some((other) => isHeld(other) || this.#predecessors.mayWrite(other));
    annotateWriter(pod, set.metadata.name ?? '', waits ? set.metadata.uid : undefined);
    const order = 'The pods write to a volume, so on each node the old pod stops before the new one starts';
    if (waits) this.#context.event(daemonsets, set, 'Normal', oneWriterReason, `${order}. ${oneWriterOptOut}`);
    return pod;
  }

  #announce(set: DaemonSet, type: 'Normal' | 'Warning', reason: string, state: string, found: readonly Pod[]): void {
    for (const pod of found) {
      const where = `${pod.metadata.namespace}/${pod.metadata.name} on node ${pod.spec.nodeName}`;
      const verb = state === 'failed' ? 'kill' : 'delete';
      this.#context.event(daemonsets, set, type, reason, `Found ${state} daemon pod ${where}, will try to ${verb} it`);
    }
  }

  #backsOff(key: string, pod: Pod): boolean {
    const failures: FailuresByNode = this.#failures.getOrInsert(key, new Map());
    const now = this.#context.clock.elapsed();
    const known = failures.get(pod.spec.nodeName);
    if (known !== undefined && now < known.until) {
      this.#queue.addAfter(key, known.until - now);
      return true;
    }
    const recent = known !== undefined && now < known.until + 2 * failedPodBackoff.maxMs;
    const count = recent ? known.count + 1 : 1;
    const wait = backoffMs(count - 1, failedPodBackoff);
    failures.set(pod.spec.nodeName, { count, until: now + wait });
    return false;
  }

  async #sync(
    key: string,
    input: DaemonPlanInput,
    create: readonly string[],
    doomed: readonly Pod[],
  ): Promise<unknown> {
    const { set } = input;
    const nodesToFill = this.#brake.admit(set, input.nodes.length, create).slice(0, burstReplicas);
    const podsToDelete = doomed.slice(0, burstReplicas);
    if (nodesToFill.length + podsToDelete.length === 0) return undefined;
    this.#expectations.begin(key, podsToDelete.map(keyOf));
    const { error } = await slowStart(nodesToFill.length, async (i) => {
      try {
        const pod = await this.#control.create(set, this.#newPod(input, nodesToFill[i] ?? ''));
        this.#expectations.expectCreation(key, keyOf(pod));
      } catch (error) {
        if (!isNamespaceTerminating(error)) throw error;
      }
    });
    const failure = await this.#control.deleteExpected(set, podsToDelete, this.#expectations);
    return error ?? failure;
  }

  async #writeStatus(set: DaemonSet, status: DaemonSetStatus): Promise<void> {
    if (sameStatus(status, set.status)) return;
    const trimmed = omitZero(status, [
      'currentNumberScheduled',
      'desiredNumberScheduled',
      'numberMisscheduled',
      'numberReady',
      'collisionCount',
    ]);
    await this.#context.client.update(daemonsets, { ...set, status: trimmed }, { subresource: 'status' });
  }
}

function byNode(members: readonly Pod[]): Map<string, Pod[]> {
  const podsByNode = new Map<string, Pod[]>();
  for (const pod of members) {
    const node = targetNode(pod);
    // A finished pod that waits only for a finalizer does not hold its node.
    if (node === undefined || (isTerminating(pod) && isPodTerminal(pod))) continue;
    podsByNode.getOrInsert(node, []).push(pod);
  }
  return podsByNode;
}

const emptyStatus: DaemonSetStatus = {
  currentNumberScheduled: 0,
  desiredNumberScheduled: 0,
  numberMisscheduled: 0,
  numberReady: 0,
};

function statusOf({ set, nodes: all, podsByNode, hash, now }: DaemonPlanInput): DaemonSetStatus {
  let desired = 0;
  let current = 0;
  let misscheduled = 0;
  let ready = 0;
  let available = 0;
  let updated = 0;
  for (const node of all) {
    const { shouldRun } = nodeFitness(set, node);
    const members = podsByNode.get(node.metadata.name ?? '') ?? [];
    if (!shouldRun) {
      if (members.length > 0) misscheduled++;
      continue;
    }
    desired++;
    if (members.length === 0) continue;
    current++;
    const [oldest] = [...members].sort(compareAge);
    if (oldest === undefined) continue;
    if (isPodReady(oldest)) {
      ready++;
      if (isPodAvailable(oldest, set.spec.minReadySeconds ?? 0, now.getTime())) available++;
    }
    if (isUpdated(set, oldest, hash)) updated++;
  }
  return {
    desiredNumberScheduled: desired,
    currentNumberScheduled: current,
    numberMisscheduled: misscheduled,
    numberReady: ready,
    numberAvailable: available,
    numberUnavailable: desired - available,
    updatedNumberScheduled: updated,
    ...(set.status?.collisionCount === undefined ? {} : { collisionCount: set.status.collisionCount }),
    ...(set.status?.conditions === undefined ? {} : { conditions: set.status.conditions }),
  };
}
