// The controllers' part in "never two": see daemon/apimachinery/balsa/predecessors.ts.

import { isApiError, isTooLate } from '../../apimachinery/api-error.ts';
import { startsAfterAnnotation } from '../../apimachinery/balsa/predecessors.ts';
import { isHeld, isPrepared, successorAnnotation } from '../../apimachinery/balsa/successors.ts';
import { isNodeReady, isPodActive, isPodTerminal } from '../../apimachinery/conditions.ts';
import { keyOf } from '../../apimachinery/object-key.ts';
import type { KubernetesObject, Resource } from '../../apimachinery/resource.ts';
import type { Node, Pod } from '../../apimachinery/types/core-v1.ts';
import { nodes, pods } from '../../apimachinery/types/resources.ts';
import { hasData } from '../../apimachinery/written-volumes.ts';
import type { Informer } from '../../client/informer.ts';
import { waitingReason } from '../../client/wait-events.ts';
import type { WorkQueue } from '../../client/work-queue.ts';
import type { ControllerContext } from '../controller-context.ts';
import { readinessOf } from '../node/node-health.ts';
import { objectKey } from '../object-key.ts';
import { isTerminating } from './pod-state.ts';

/** The event that says why a rollout does not follow its strategy. */
export const oneWriterReason = 'OneWriter';
export const oneWriterOptOut = 'To let both run at once, annotate the pod template with balsa.io/fast-failover: "true"';

/** A predecessor's end wakes the owner that waits. Other changes, such as its node's silence, are found by looking again. */
const checkMs = 1000;
/** Events expire, and the wait for a silent node has no end. */
const repeatEventMs = 600_000;
const byWorkload = 'starts-after';

/** With `successorOf`, the pod is held. */
export function annotateWriter(pod: Pod, workload: string, successorOf?: string): void {
  pod.metadata.annotations = {
    ...pod.metadata.annotations,
    [startsAfterAnnotation]: workload,
    ...(successorOf !== undefined && { [successorAnnotation]: successorOf }),
  };
}

/** What a node reported before it failed is no reason to stop a pod that serves. */
export function canTakeOver(pod: Pod, nodeInformer: Informer<Node>): boolean {
  if (!isHeld(pod) || !isPodActive(pod) || !isPrepared(pod)) return false;
  return !pod.spec.nodeName || isNodeReady(nodeInformer.lister.get(pod.spec.nodeName));
}

/** Lets the owners of one kind wait for the pods that write to their data. */
export class Predecessors {
  readonly #context: ControllerContext;
  readonly #ownerResource: Resource;
  readonly #queue: () => WorkQueue;
  readonly #pods: Informer<Pod>;
  readonly #nodes: Informer<Node>;
  /** By the owner's key, the pod that it waits for, and the last event about that. */
  readonly #awaited = new Map<string, { uid: string | undefined; message: string; toldAt: number }>();

  constructor(context: ControllerContext, ownerResource: Resource, queue: () => WorkQueue) {
    this.#context = context;
    this.#ownerResource = ownerResource;
    this.#queue = queue;
    this.#nodes = context.informer(nodes);
    const wake = ({ metadata }: Pod): void => {
      for (const [key, { uid }] of this.#awaited) if (uid === metadata.uid) queue().add(key);
    };
    this.#pods = context.watch(pods, { onUpdate: (pod) => void (isPodTerminal(pod) && wake(pod)), onDelete: wake });
    this.#pods.addIndex(byWorkload, ({ metadata: { namespace, annotations } }) =>
      annotations?.[startsAfterAnnotation] === undefined ? [] : [`${namespace}/${annotations[startsAfterAnnotation]}`],
    );
  }

  /** The writers of a workload of this name, which may have been deleted and created again since. */
  writersOf(namespace: string | undefined, workload: string): readonly Pod[] {
    return this.#pods.lister.byIndex(byWorkload, `${namespace}/${workload}`);
  }

  /** A forced deletion, or the removal of the node, is the owner's word that the pod does not run. */
  mayWrite(pod: Pod): boolean {
    if (isPodTerminal(pod) || isHeld(pod) || !hasData(pod.spec)) return false;
    if (!pod.spec.nodeName) return !isTerminating(pod);
    return pod.metadata.deletionGracePeriodSeconds !== 0 && this.#nodes.lister.get(pod.spec.nodeName) !== undefined;
  }

  /** Whether one of the candidates may still write. If so, the owner gets an event, and is queued again. */
  holdUp(owner: KubernetesObject, candidates: readonly Pod[]): boolean {
    const key = keyOf(owner);
    const predecessor = candidates.find((pod) => this.mayWrite(pod));
    if (predecessor === undefined) {
      this.forget(key);
      return false;
    }

    const { name, uid } = predecessor.metadata;
    const node = this.#nodes.lister.get(predecessor.spec.nodeName ?? '');
    const isSilent = node !== undefined && readinessOf(node) === 'Unknown';
    const message = isSilent
      ? `Waiting for pod ${name}, which may still write to its volume on the silent node ${node.metadata.name}. Make sure that the machine is off, and then run: kubectl taint node ${node.metadata.name} node.kubernetes.io/out-of-service=nodeshutdown:NoExecute`
      : `Waiting for pod ${name} to stop, because two pods would write to the same volume`;
    const told = this.#awaited.get(key);
    const now = this.#context.clock.elapsed();
    if (told?.message !== message || now - told.toldAt >= repeatEventMs) {
      this.#context.event(this.#ownerResource, owner, isSilent ? 'Warning' : 'Normal', waitingReason, message);
      this.#awaited.set(key, { uid, message, toldAt: now });
    }
    this.#queue().addAfter(key, checkMs);
    return true;
  }

  forget(key: string): void {
    this.#awaited.delete(key);
  }

  /**
   * Lets a held pod start. The version makes sure that a pod which is held and terminating has never been released. If
   * admission refuses the change, the pod is deleted, and an ordinary one takes its place.
   */
  async release(pod: Pod): Promise<void> {
    const { client } = this.#context;
    const { uid = '', resourceVersion } = pod.metadata;
    const patch = { metadata: { resourceVersion, annotations: { [successorAnnotation]: null } } };
    try {
      await client.patch(pods, objectKey(pod), patch, { type: 'merge' }).catch((error: unknown) => {
        if (!(['Forbidden', 'Invalid', 'BadRequest'] as const).some((reason) => isApiError(error, reason))) throw error;
        return client.delete(pods, objectKey(pod), { preconditions: { uid } });
      });
    } catch (error) {
      // The pod's newer version queues its owner again.
      if (!isTooLate(error)) throw error;
    }
  }
}
