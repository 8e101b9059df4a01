// The scheduler's main loop. It takes one pod at a time from the queue, and does this:
//
// 1. Choose a node. The choice is synchronous, so the cache cannot change in the middle of it.
//    TypeScript plugins are asked beforehand, and the next pod waits for them.
// 2. Reserve the pod's volumes and devices, and count the pod on its node in the cache ("assume"
//    it). The next choice then sees that room as taken.
// 3. Bind the pod through the API, while the loop goes on with the next pods.
// 4. If no node fits, look for pods to preempt. The pod is then only nominated for their node, and
//    goes through the queue again when they have left.
//
// The cache may count a pod that is not bound, but must not lack one that this loop has bound, or a
// node would be overcommitted. A binding that has failed may still have been stored, so the pod
// keeps its room until a read shows where it is.

import { setMaxListeners } from 'node:events';
import { isTooLate } from '../apimachinery/api-error.ts';
import type { LoadedPlugins, PluginHooks } from '../apimachinery/balsa/plugin-hooks.ts';
import { holdsSuccessors, isHeld, waitingForOldPod } from '../apimachinery/balsa/successors.ts';
import type { Pod } from '../apimachinery/types/core-v1.ts';
import { pods } from '../apimachinery/types/resources.ts';
import type { ApiClient } from '../client/api-client.ts';
import type { EventRecorder } from '../client/event-recorder.ts';
import { isNamespaceDeleted } from '../client/namespace-errors.ts';
import { reportingLongWait, waitingReason } from '../client/wait-events.ts';
import type { Clock } from '../lib/clock.ts';
import { errorMessage } from '../lib/errors.ts';
import type { Logger } from '../lib/logger.ts';
import { guarded, inBackground } from '../lib/uncaught-errors.ts';
import { fitMessage, noNodesMessage } from './fit-error.ts';
import { countAlgorithm, countAttempt, countPreemption, countScheduledPod, setCacheSize } from './metrics.ts';
import type { NodeInfo } from './node-info.ts';
import type { NominatedPods } from './nominated-pods.ts';
import type { Cycle, PluginVerdicts, Reservation, SchedulerPlugin } from './plugin.ts';
import { askPlugins } from './plugins/typescript-plugins.ts';
import type { PodInfo } from './pod-info.ts';
import { type PodStatusChange, PodStatusWriter } from './pod-status-writer.ts';
import { type Candidate, findPreemption } from './preemption.ts';
import { readPod } from './read-pod.ts';
import type { PodPlacer, Unschedulable } from './schedule-pod.ts';
import type { SchedulerCache } from './scheduler-cache.ts';
import type { SchedulerListers } from './scheduler-listers.ts';
import { type QueuedPod, SchedulingQueue } from './scheduling-queue.ts';
import { isLeaving } from './selector-counts.ts';

export interface SchedulingLoopOptions {
  readonly client: ApiClient;
  readonly cache: SchedulerCache;
  readonly listers: SchedulerListers;
  readonly nominated: NominatedPods;
  readonly placer: PodPlacer;
  readonly plugins: readonly SchedulerPlugin[];
  readonly loadedPlugins?: LoadedPlugins | undefined;
  readonly recorder: EventRecorder;
  readonly logger: Logger;
  readonly clock: Clock;
  readonly random: () => number;
}

/** How long decisions may hold the event loop at a time: longer when the rest of the turn was very long, so that they are not starved. */
const sliceMs = { least: 4, most: 16, shareOfTheRest: 1 / 12 };
/** Decided but not yet bound: beyond this many, deciding waits for binding. */
const maxBinding = 200;
const readBackIntervalMs = 1000;

export class SchedulingLoop {
  readonly queue: SchedulingQueue;
  readonly #options: SchedulingLoopOptions;
  readonly #status: PodStatusWriter;
  readonly #logger: Logger;
  readonly #writes = new Set<Promise<void>>();
  readonly #stopping = new AbortController();
  #binding = 0;
  #running = false;
  #scheduled = false;
  /** Pods are decided in order, so the next one waits while TypeScript plug-ins are asked. */
  #isAsking = false;
  #pluginChanges = 0;
  #unsubscribe: (() => void) | undefined;

  constructor(options: SchedulingLoopOptions) {
    this.#options = options;
    setMaxListeners(0, this.#stopping.signal);
    this.#logger = options.logger;
    this.#status = new PodStatusWriter(options.client, options.clock);
    this.queue = new SchedulingQueue(options.plugins, options.clock, () => this.#kick(), options.logger);
    this.queue.onDelete = (uid) => this.#status.forget(uid);
  }

  start(): void {
    this.#running = true;
    this.#unsubscribe = this.#options.loadedPlugins?.onChange(() => {
      this.#pluginChanges++;
      this.queue.handle({ kind: 'PluginChange' });
    });
    this.#kick();
  }

  async stop(): Promise<void> {
    this.#running = false;
    this.#stopping.abort();
    this.#unsubscribe?.();
    this.queue.close();
    await Promise.all(this.#writes);
  }

  #kick(): void {
    if (this.#running && !this.#scheduled && this.#binding < maxBinding) {
      this.#scheduled = true;
      const since = performance.now();
      setImmediate(
        guarded(this.#logger, () => {
          this.#scheduled = false;
          this.#slice(performance.now() - since);
        }),
      );
    }
  }

  #slice(waitedMs: number): void {
    const end = performance.now() + Math.min(Math.max(waitedMs * sliceMs.shareOfTheRest, sliceMs.least), sliceMs.most);
    while (this.#running && !this.#isAsking && this.#binding < maxBinding) {
      const queued = this.queue.pop();
      if (queued === undefined) {
        break;
      }
      const toAsk = this.#options.loadedPlugins?.plugins.filter(({ schedules }) => schedules);
      if (toAsk?.length) inBackground(this.#logger, this.#askAndAttempt(queued, toAsk));
      else this.#attempt(queued);
      if (performance.now() >= end) {
        this.#kick();
        break;
      }
    }
    setCacheSize(this.#options.cache.nodes.length, this.#options.cache.podCount);
  }

  async #askAndAttempt(queued: QueuedPod, plugins: readonly PluginHooks[]): Promise<void> {
    const { cache } = this.#options;
    const { uid, pod } = queued.info;
    const start = performance.now();
    const changes = this.#pluginChanges;
    const nodes = cache.nodes.map(({ node }) => node!);
    this.#isAsking = true;
    try {
      const verdicts = await askPlugins(plugins, pod, nodes);
      if (!this.#running || !this.queue.has(uid)) return;
      this.#attempt(queued, verdicts);
      // The queue does not hear of what happens while a pod is in flight.
      const isStale =
        changes !== this.#pluginChanges ||
        this.queue.hasChanged(queued) ||
        cache.nodes.some(({ node }, index) => node !== nodes[index]);
      if (isStale) this.queue.retry(uid);
    } catch (error) {
      if (this.queue.has(uid)) this.#failed(queued, error, start);
    } finally {
      this.#isAsking = false;
      this.#kick();
    }
  }

  #attempt(queued: QueuedPod, verdicts?: PluginVerdicts): void {
    const { cache, listers, client, placer } = this.#options;
    const start = performance.now();
    const cycle: Cycle = { pod: queued.info, cache, listers, client, verdicts };
    try {
      if (cache.nodes.length === 0) {
        this.#options.nominated.delete(queued.info.uid);
        this.#unschedulable(queued, noNodesMessage, new Set(), start, '');
        return;
      }
      const { pod } = queued.info;
      cache.withoutThoseTakingTurns(pod, () => {
        const result = placer.place(cycle);
        countAlgorithm((performance.now() - start) / 1000);
        if ('unschedulable' in result) this.#noNode(cycle, queued, result.unschedulable, start);
        else if (isHeld(pod) && !holdsSuccessors(result.node.node!)) this.#keepUnbound(queued, result.node);
        else this.#decided(cycle, queued, result.node, start);
      });
    } catch (error) {
      this.#logger.error({ pod: queued.info.pod.metadata.name, err: error }, 'scheduling attempt failed');
      this.#failed(queued, error, start);
    }
  }

  /** The node's kubelet would start a successor at once, so the pod is bound after its release. */
  #keepUnbound({ info }: QueuedPod, node: NodeInfo): void {
    this.queue.unschedulable(info.uid, new Set());
    const message = `the pod fits on node ${node.name}, and is bound once the pod that it replaces has stopped`;
    this.#writeStatus(info, {
      condition: { type: 'PodScheduled', status: 'False', reason: waitingForOldPod, message },
    });
  }

  #decided(cycle: Cycle, queued: QueuedPod, node: NodeInfo, start: number): void {
    const { cache, nominated, plugins } = this.#options;
    const reservations = plugins.map((plugin) => plugin.reserve?.(cycle, node)).filter((one) => one !== undefined);
    cache.assume(queued.info, node.name);
    nominated.delete(queued.info.uid, node.name);
    this.#binding++;
    this.#track(this.#bind(queued, node.name, reservations, start));
  }

  async #bind(queued: QueuedPod, nodeName: string, reservations: readonly Reservation[], start: number): Promise<void> {
    const { client, recorder, clock, logger } = this.#options;
    const { pod, uid } = queued.info;
    const { namespace = '', name = '' } = pod.metadata;
    try {
      for (const reservation of reservations) {
        await reservation.beforeBind?.();
        const ready = reservation.untilReady?.(clock, this.#stopping.signal);
        const report = (): void => {
          const message = `Waiting for ${reservation.waitsFor?.() ?? 'its resources'} on node ${nodeName}`;
          recorder.event(typed(pod), 'Normal', waitingReason, message, { action: 'Binding' });
        };
        if (ready) await reportingLongWait(report, () => this.#waitAside(ready), clock);
      }
      await client.createSubresource(pods, { namespace, name }, 'binding', {
        apiVersion: 'v1',
        kind: 'Binding',
        metadata: { namespace, name, uid: pod.metadata.uid },
        target: { kind: 'Node', name: nodeName },
      });
      this.queue.done(uid);
      countAttempt('scheduled', (performance.now() - start) / 1000);
      countScheduledPod(queued.attempts, (clock.elapsed() - queued.since) / 1000);
      logger.debug({ namespace, name, node: nodeName }, 'pod bound');
      const message = `Successfully assigned ${namespace}/${name} to ${nodeName}`;
      recorder.event(typed(pod), 'Normal', 'Scheduled', message, { action: 'Binding' });
    } catch (error) {
      if (!this.#running) return;
      const fields = { namespace, name, node: nodeName, err: error };
      // The pod was deleted or bound meanwhile, or is about to be deleted with its namespace.
      if (isTooLate(error) || isNamespaceDeleted(error)) logger.debug(fields, 'pod could not be bound');
      else this.#logger.warn(fields, 'pod could not be bound');
      await this.#afterFailedBinding(queued, reservations, () => this.#failed(queued, error, start, ''));
    } finally {
      this.#binding--;
      this.#kick();
    }
  }

  /** A write that failed may have taken effect, so the pod keeps its reserved resources until a read shows where it is. */
  async #afterFailedBinding(queued: QueuedPod, reservations: readonly Reservation[], retry: () => void): Promise<void> {
    const { client, cache, clock } = this.#options;
    const { pod, uid, claims } = queued.info;
    let stored: Pod | undefined;
    try {
      for (const reservation of reservations) await reservation.readBack?.();
      stored = await readPod(client, pod);
    } catch (error) {
      this.#logger.warn({ pod: pod.metadata.name, err: error }, 'pod could not be read after a failed binding');
      clock.after(
        readBackIntervalMs,
        guarded(this.#logger, () => {
          if (this.#running) this.#track(this.#afterFailedBinding(queued, reservations, retry));
        }),
      );
      return;
    }
    const boundTo = stored?.spec.nodeName;
    if (!boundTo) cache.forget(uid);
    else if (cache.placementOf(uid)?.assumed) cache.assume(queued.info, boundTo);
    for (const reservation of reservations) reservation.release?.();
    if (claims.length > 0) this.queue.handle({ kind: 'VolumeChange' });
    this.queue.handle({ kind: 'AssignedPodDelete', pod });
    if (stored === undefined || boundTo) this.queue.done(uid);
    else retry();
  }

  /** A pod that waits for others does not count against `maxBinding`. */
  async #waitAside(ready: Promise<void>): Promise<void> {
    this.#binding--;
    this.#kick();
    await ready.finally(() => this.#binding++);
  }

  #noNode(cycle: Cycle, queued: QueuedPod, failure: Unschedulable, start: number): void {
    const { nominated, random } = this.#options;
    const narrowed =
      failure.narrowedBy.length === 0
        ? undefined
        : `node(s) didn't satisfy plugin(s) [${failure.narrowedBy.join(' ')}]`;
    const message = fitMessage({
      nodeCount: failure.nodeCount,
      preFilter: failure.preFilter,
      rejections: failure.rejections.values(),
      others: narrowed,
    });
    for (const { filter } of failure.filters) {
      const write = filter.postFilter?.();
      if (write === undefined) continue;
      this.#track(this.#afterPostFilter(queued, write, `${message} deallocation of ResourceClaim completed`, start));
      return;
    }
    const result = findPreemption(cycle, failure, nominated, random);
    if ('message' in result) {
      if (!result.waits) {
        nominated.delete(queued.info.uid);
      }
      const nominee = nominated.nodeOf(queued.info.uid) ?? '';
      const claims = queued.info.pod.spec.resourceClaims?.length
        ? 'still not schedulable'
        : 'no new claims to deallocate';
      const tried = `${message} ${claims}, preemption: ${result.message}`;
      this.#unschedulable(queued, tried, result.plugins, start, nominee);
      return;
    }
    const { candidate } = result;
    const { name: nodeName } = candidate.node;
    countPreemption(candidate.victims.length);
    nominated.set(queued.info, nodeName);
    this.#unschedulable(queued, message, failure.plugins, start, nodeName);
    this.#track(this.preempt(queued.info, candidate));
  }

  /** The pod stays in flight during the write, and is tried again after its back-off. */
  async #afterPostFilter(queued: QueuedPod, write: Promise<void>, message: string, start: number): Promise<void> {
    try {
      await write;
    } catch (error) {
      this.#failed(queued, error, start);
      return;
    }
    this.queue.failed(queued.info.uid);
    countAttempt('unschedulable', (performance.now() - start) / 1000);
    this.#report(queued.info, 'Unschedulable', message, undefined);
  }

  /** Makes the victims leave; the pod is tried again as they go. */
  async preempt(preemptor: PodInfo, { node, victims }: Candidate): Promise<void> {
    const { nominated } = this.#options;
    for (const other of nominated.on(node.name)) {
      if (other.priority < preemptor.priority) {
        // The other nominated pod may no longer fit there, so it is released to look for another node.
        nominated.delete(other.uid);
        this.#writeStatus(other, { nominatedNodeName: '' });
        this.queue.retry(other.uid, 'AssignedPodDelete');
      }
    }
    const staying = victims.filter((victim) => !isLeaving(victim));
    await Promise.all(staying.map((victim) => this.#evict(victim, preemptor, node.name)));
  }

  async #evict({ pod, uid }: PodInfo, preemptor: PodInfo, nodeName: string): Promise<void> {
    const { client, cache, recorder, logger } = this.#options;
    const { namespace = '', name = '' } = pod.metadata;
    const scheduler = preemptor.pod.spec.schedulerName ?? 'default-scheduler';
    cache.preempted.add(uid);
    try {
      // Without the condition, a Job would count the preemption as a failure of its own.
      await this.#status.write(pod, {
        condition: {
          type: 'DisruptionTarget',
          status: 'True',
          reason: 'PreemptionByScheduler',
          message: `${scheduler}: preempting to accommodate a higher priority pod`,
        },
      });
      await client.delete(pods, { namespace, name }, { preconditions: { uid } });
      logger.info({ namespace, name, node: nodeName, preemptor: preemptor.pod.metadata.name }, 'pod preempted');
      const message = `Preempted by pod ${preemptor.uid} on node ${nodeName}`;
      recorder.event(typed(pod), 'Normal', 'Preempted', message, { action: 'Preempting' });
    } catch (error) {
      if (!isTooLate(error)) this.#logger.warn({ namespace, name, err: error }, 'pod could not be preempted');
      cache.preempted.delete(uid);
      // Any pod that is nominated to the node may be waiting for this victim.
      for (const waiting of this.#options.nominated.on(nodeName)) this.queue.writeFailed(waiting.uid);
    }
  }

  #unschedulable(
    queued: QueuedPod,
    message: string,
    rejectedBy: ReadonlySet<string>,
    start: number,
    nominatedNodeName?: string,
  ): void {
    this.queue.unschedulable(queued.info.uid, rejectedBy);
    countAttempt('unschedulable', (performance.now() - start) / 1000);
    this.#report(queued.info, 'Unschedulable', message, nominatedNodeName);
  }

  #failed(queued: QueuedPod, error: unknown, start: number, nominatedNodeName?: string): void {
    this.queue.failed(queued.info.uid);
    countAttempt('error', (performance.now() - start) / 1000);
    this.#report(queued.info, 'SchedulerError', errorMessage(error), nominatedNodeName);
  }

  #report(info: PodInfo, reason: string, message: string, nominatedNodeName: string | undefined): void {
    if (!this.#running) {
      return;
    }
    this.#options.recorder.event(typed(info.pod), 'Warning', 'FailedScheduling', message, { action: 'Scheduling' });
    const condition = { type: 'PodScheduled', status: 'False', reason, message };
    this.#writeStatus(info, { condition, ...(nominatedNodeName === undefined ? {} : { nominatedNodeName }) });
  }

  #writeStatus({ pod, uid, namespace }: PodInfo, change: PodStatusChange): void {
    if (!this.queue.has(uid)) return;
    const write = this.#status.writePending(pod, change).catch((error: unknown) => {
      this.#logger.warn({ namespace, name: pod.metadata.name, err: error }, 'pod status could not be written');
      this.queue.writeFailed(uid);
    });
    this.#track(write);
  }

  #track(write: Promise<void>): void {
    this.#writes.add(write);
    inBackground(
      this.#logger,
      write.finally(() => this.#writes.delete(write)),
    );
  }
}

/** Events name the kind of what they are about. */
function typed(pod: Pod): Pod {
  return pod.kind === undefined ? { ...pod, apiVersion: 'v1', kind: 'Pod' } : pod;
}
