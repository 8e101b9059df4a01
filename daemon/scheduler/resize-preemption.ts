// Makes room for in-place resizes that a kubelet has deferred, by preempting pods of lower priority on the same node.
//
// The cache counts a deferred pod with its new size, so no new pod takes the room that is freed, and nothing is nominated.
// Pods that are leaving count as gone. A node can therefore be judged any number of times without preempting twice.

import { isTooLate } from '../apimachinery/api-error.ts';
import { isHeld } from '../apimachinery/balsa/successors.ts';
import { findCondition, isNodeReady, isPodActive, withCondition } from '../apimachinery/conditions.ts';
import { heldResources } from '../apimachinery/held-resources.ts';
import type { Node, Pod } from '../apimachinery/types/core-v1.ts';
import { pods } from '../apimachinery/types/resources.ts';
import type { Informer } from '../client/informer.ts';
import { createWorkQueue, type WorkQueue } from '../client/work-queue.ts';
import { schedulerName } from './cluster-watcher.ts';
import type { NodeInfo } from './node-info.ts';
import type { Cycle, NodeFilter } from './plugin.ts';
import { misfit, nodeResourcesFit } from './plugins/node-resources-fit.ts';
import { type PodInfo, podInfoOf } from './pod-info.ts';
import { type Candidate, victimsOn } from './preemption.ts';
import { readPod } from './read-pod.ts';
import type { SchedulingLoop, SchedulingLoopOptions } from './scheduling-loop.ts';
import { isLeaving } from './selector-counts.ts';

export interface ResizePreemptionOptions
  extends Pick<SchedulingLoopOptions, 'client' | 'cache' | 'listers' | 'nominated' | 'logger' | 'clock'> {
  readonly loop: Pick<SchedulingLoop, 'preempt'>;
}

/** Tells autoscalers that the resize has room now, and waits only for the kubelet. */
const evaluated = { type: 'SchedulerEvaluationCompleted', status: 'True', reason: 'DeferredPodResize' } as const;

const isEvaluated = ({ status }: Pod): boolean =>
  findCondition(status?.conditions, evaluated.type)?.reason === evaluated.reason;

const isDeferred = ({ status }: Pod): boolean =>
  findCondition(status?.conditions, 'PodResizePending')?.reason === 'Deferred';

const needsAttention = (pod: Pod): boolean =>
  (isDeferred(pod) || isEvaluated(pod)) &&
  isPodActive(pod) &&
  (pod.spec.schedulerName ?? schedulerName) === schedulerName;

/** A size that the kubelet has not judged yet may turn out to be infeasible, or to need no room. */
function awaitsRoom(pod: Pod): boolean {
  const { generation } = pod.metadata;
  const judged = findCondition(pod.status?.conditions, 'PodResizePending')?.observedGeneration ?? generation;
  return isDeferred(pod) && isPodActive(pod) && judged === generation;
}

/** A node that is not ready would grant no resize. */
const allowsPreemption = (node: Node | undefined): boolean =>
  isNodeReady(node) && !node?.spec?.podPreemptionPolicy?.disableResizePreemption?.length;

/** The node as its kubelet counts it for the resize: without that pod and held pods, and with only the resizes granted so far. */
function roomFor(resized: PodInfo, node: NodeInfo): NodeInfo {
  const room = node.clone();
  for (const { uid, pod } of node.pods.values()) {
    if (uid === resized.uid || isHeld(pod)) room.removePod(uid);
    else if (isDeferred(pod)) {
      room.removePod(uid);
      room.addPod(podInfoOf({ ...pod, spec: heldResources(pod, true) }));
    }
  }
  return room;
}

export class ResizePreemption {
  readonly #options: ResizePreemptionOptions;
  /** The names of the nodes with a deferred resize. Changes on other nodes cost no work. */
  readonly #watched = new Set<string>();
  /** Of node names. Made for the first deferred resize. */
  #queue: WorkQueue | undefined;
  #unsubscribe: readonly (() => void)[] = [];

  constructor(options: ResizePreemptionOptions) {
    this.#options = options;
  }

  /** The cache must be complete, and its handlers must have been added first. */
  start(podInformer: Informer<Pod>, nodeInformer: Informer<Node>): void {
    const podChanged = (pod: Pod): void => {
      const { nodeName = '' } = pod.spec;
      if (needsAttention(pod)) this.#watched.add(nodeName);
      this.#enqueue(nodeName);
    };
    const nodeChanged = ({ metadata }: Node): void => this.#enqueue(metadata.name ?? '');
    this.#unsubscribe = [
      podInformer.addHandler({ onAdd: podChanged, onUpdate: podChanged, onDelete: podChanged }),
      nodeInformer.addHandler({ onUpdate: nodeChanged, onDelete: nodeChanged }),
    ];
  }

  async stop(): Promise<void> {
    for (const remove of this.#unsubscribe) remove();
    await this.#queue?.shutDown();
  }

  #enqueue(nodeName: string): void {
    if (!this.#watched.has(nodeName)) return;
    if (this.#queue === undefined) {
      const { logger, clock } = this.#options;
      this.#queue = createWorkQueue('resize_preemption', { logger, clock, maxDelayMs: 10_000 });
      this.#queue.run((name) => this.#reconcile(name), 4);
    }
    this.#queue.add(nodeName);
  }

  async #reconcile(nodeName: string): Promise<void> {
    const node = this.#options.cache.node(nodeName);
    const resized = [...(node?.pods.values() ?? [])].filter(({ pod }) => needsAttention(pod));
    if (node === undefined || resized.length === 0) return void this.#watched.delete(nodeName);

    // A write that fails for one pod holds up no other.
    const failures: unknown[] = [];
    for (const info of resized.sort((one, other) => other.priority - one.priority)) {
      await this.#attendTo(info, node).catch((error: unknown) => failures.push(error));
    }
    if (!failures.every(isTooLate)) throw failures.find((error) => !isTooLate(error));
  }

  async #attendTo(info: PodInfo, node: NodeInfo): Promise<void> {
    const { client, cache, loop } = this.#options;
    const hasRoom = awaitsRoom(info.pod) && misfit(info, roomFor(info, node)) === undefined;
    // The write queues the node again.
    if (hasRoom !== isEvaluated(info.pod)) return this.#markEvaluated(info.pod, hasRoom);
    if (hasRoom || this.#victimsFor(info, node) === undefined) return;

    // The resize may have been granted or taken back. The pod's newer version then queues the node again.
    const fresh = await readPod(client, info.pod);
    const isCurrent = fresh?.metadata.resourceVersion === info.pod.metadata.resourceVersion;
    const candidate = isCurrent ? this.#victimsFor(info, node) : undefined;
    if (candidate === undefined) return;

    await loop.preempt(info, candidate);
    const stays = ({ uid }: PodInfo): boolean => node.pods.has(uid) && !cache.preempted.has(uid);
    if (candidate.victims.some(stays)) this.#queue?.addRateLimited(node.name);
  }

  #victimsFor(info: PodInfo, node: NodeInfo): Candidate | undefined {
    const { client, cache, listers, nominated } = this.#options;
    const { pod } = info;
    if (!awaitsRoom(pod) || pod.spec.preemptionPolicy === 'Never' || !allowsPreemption(node.node)) return undefined;
    if (cache.preempted.has(info.uid)) return undefined;

    const room = roomFor(info, node);
    for (const other of node.pods.values())
      if (isLeaving(other) || cache.preempted.has(other.uid)) room.removePod(other.uid);
    if (misfit(info, room) === undefined) return undefined;

    const cycle: Cycle = { pod: info, cache, listers, client };
    const filter: NodeFilter = { filter: (whatIf) => misfit(info, whatIf) };
    const budgets = listers.disruptionBudgets.lister.list();
    const found = victimsOn(cycle, [{ plugin: nodeResourcesFit, filter }], room, budgets, nominated);
    return found !== undefined && 'victims' in found ? found : undefined;
  }

  /** The scheduler also removes the condition, so that it works with any kubelet. */
  async #markEvaluated(pod: Pod, isSet: boolean): Promise<void> {
    const { client, clock } = this.#options;
    const { namespace = '', name = '', resourceVersion, generation } = pod.metadata;
    const conditions = isSet
      ? withCondition([], { ...evaluated, observedGeneration: generation }, new Date(clock.now()))
      : [{ $patch: 'delete', type: evaluated.type }];
    const patch = { metadata: { resourceVersion }, status: { conditions } };
    await client.patch(pods, { namespace, name }, patch, { type: 'strategic', subresource: 'status' });
  }
}
