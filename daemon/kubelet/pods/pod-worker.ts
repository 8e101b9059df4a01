// The life of one pod on this node. Each pod has one worker, whose loop takes one step at a time,
// so a pod that hangs holds up only its own worker. The phases only move forward:
//
// 1. `syncing`: admit the pod, and keep its containers as its spec says. This lasts until the pod
//    has finished, is deleted, or is ended by the kubelet, as in an eviction.
// 2. `terminating`: stop the containers, report the final status, and release the volumes.
// 3. `terminated`: wait until the pod is deleted. Then remove what is left of it on the node, and
//    last its object in the API.
// 4. `gone`: the worker ends.
//
// The runtime is the source of truth. A step reads the pod's sandboxes and containers before it
// acts on them, and a step that fails is repeated. So the daemon can be killed at any point, and
// the next kubelet goes on from what it finds. Events only wake the loop, and a lost event only
// delays a step.

import { isApiError } from '../../apimachinery/api-error.ts';
import { isHeld, takeTurns } from '../../apimachinery/balsa/successors.ts';
import { isConditionTrue, isPodReady, isPodTerminal } from '../../apimachinery/conditions.ts';
import type { Pod } from '../../apimachinery/types/core-v1.ts';
import { pods } from '../../apimachinery/types/resources.ts';
import { errorMessage } from '../../lib/errors.ts';
import { guarded } from '../../lib/uncaught-errors.ts';
import { BackOff } from '../back-off.ts';
import { uidOf } from '../container/labels.ts';
import type { KubeletContext } from '../context.ts';
import { waitFor } from '../events.ts';
import { volumeDirectory } from '../paths.ts';
import { nfs } from '../volumes/nfs.ts';
import { flushShares, silentShareAdvice } from '../volumes/nfs-unmount.ts';
import { type Refusal, shortagesFor } from './admission.ts';
import { isResized, withResourcesOf } from './allocation.ts';
import { releaseClaims, releasePod, removeContainers, removePod } from './clean-up.ts';
import { isCritical } from './critical-pod.ts';
import { GracePeriod, graceSecondsOf } from './grace-period.ts';
import { unsupportedByHost } from './host-support.ts';
import { killContainers, killPod } from './kill.ts';
import { lacksPort, misfit } from './node-fit.ts';
import { hasFinished, hasStates, isRunning, readPodRuntime } from './pod-runtime.ts';
import { newPodState, type PodState, podVersion, type Verdict } from './pod-state.ts';
import { waitForPredecessors } from './predecessors.ts';
import { podsToPreempt } from './preemption.ts';
import { prepareSuccessor } from './prepare-successor.ts';
import { pressureRefusal } from './pressure-admission.ts';
import { reportStatus } from './report.ts';
import { resizeMessage } from './resize-events.ts';
import { resizeProblemInTurn } from './resize-order.ts';
import { SyncError, syncPod } from './sync-pod.ts';
import { forbiddenSysctl } from './sysctls.ts';
import { unsupportedGroupsPolicy } from './unsupported-fields.ts';

/** A pod is looked at this often even when nothing seems to happen. */
const resyncMs = 60_000;
/** A resize that has to wait is tried again this often. */
const resizeRetryMs = 5000;
const syncRetryMs = { initial: 500, max: 10_000 };

export class PodWorker {
  readonly uid: string;
  readonly state: PodState;
  readonly #context: KubeletContext;
  readonly #otherStates: () => readonly PodState[];
  readonly #others = (): Pod[] => this.#otherStates().flatMap(({ pod }) => (takeTurns(pod, this.state.pod) ? [] : pod));
  readonly #stoppingPods: () => readonly Pod[] | undefined;
  readonly #preempt: (pods: readonly Pod[]) => Promise<void>;
  readonly #onGone: () => void;
  readonly #backOff = new BackOff(syncRetryMs.initial, syncRetryMs.max);
  #phase: 'syncing' | 'terminating' | 'terminated' | 'gone' = 'syncing';
  /** No longer in the API: what is left is to be taken down. */
  #removed = false;
  /** No container of the pod runs, and none will start. Its volumes may still be mounted. */
  #hasStopped = false;
  #dirty = true;
  /** Aborted when the worker is to end. */
  readonly #stopping = new AbortController();
  #wakeUp: () => void = () => {};
  readonly #seenAt = performance.now();
  #starting: boolean;
  /** The pod was admitted in its predecessor's place, and is checked again when it is released. */
  #wasHeld = false;
  /** The grace period of the latest attempt to stop the containers. */
  #grace: GracePeriod | undefined;
  #maxGraceSeconds = Number.POSITIVE_INFINITY;
  #deadlineTimer: NodeJS.Timeout | undefined;
  readonly #running: Promise<void>;

  constructor(
    context: KubeletContext,
    pod: Pod,
    options: {
      others: () => readonly PodState[];
      /** The pods that are to end, but may still run. Undefined while the kubelet does not know them all. */
      stopping: () => readonly Pod[] | undefined;
      /** Resolves when nothing of the pods runs any more. */
      preempt: (pods: readonly Pod[]) => Promise<void>;
      onGone: () => void;
      removed?: boolean;
    },
  ) {
    this.uid = uidOf(pod);
    this.state = newPodState(pod);
    this.#context = context;
    this.#otherStates = options.others;
    this.#stoppingPods = options.stopping;
    this.#preempt = options.preempt;
    this.#onGone = options.onGone;
    this.#removed = options.removed ?? false;
    this.#starting = pod.status?.phase !== 'Running';
    this.#running = this.#loop();
  }

  /** Whether the pod is gone from the API. */
  get isRemoved(): boolean {
    return this.#removed;
  }

  get phase(): string {
    return this.#phase;
  }

  /** Whether the pod counts against the node's resources. */
  get active(): boolean {
    return this.#phase === 'syncing' && this.state.verdict === undefined;
  }

  /** Whether the pod is to end, but may still have a running container. */
  get isStopping(): boolean {
    return this.#shallEnd() && !this.#hasStopped;
  }

  /**
   * Takes a newer object from the API. The kubelet's own status writes come back this way too, but
   * they do not change `podVersion`, and so cause no step.
   */
  update(pod: Pod): void {
    const changed = podVersion(pod) !== podVersion(this.state.pod);
    this.state.wanted = pod;
    this.state.pod = withResourcesOf(pod, this.state.pod);
    if (!changed) return;
    this.#watchDeadline();
    this.#shorten();
    this.wake();
  }

  /** The API has it no more. */
  remove(last: Pod): void {
    this.state.pod = last;
    this.#removed = true;
    this.#shorten();
    this.wake();
  }

  /** Ends the pod by the kubelet's own decision; its phase becomes Failed. A pod that is ending already only gets less time. */
  condemn(verdict: Verdict, maxGraceSeconds: number = Number.POSITIVE_INFINITY): void {
    if (this.#phase === 'syncing') this.state.verdict ??= verdict;
    this.#maxGraceSeconds = Math.min(this.#maxGraceSeconds, maxGraceSeconds);
    this.#shorten();
    this.wake();
  }

  /** Something changed: take a step soon. */
  wake(): void {
    if (this.#shallEnd()) this.state.ending.abort();
    this.#dirty = true;
    this.#wakeUp();
  }

  /** The runtime lists other states than a moment ago. After a start, the worker has usually seen them already. */
  runtimeChanged(states: ReadonlyMap<string, number>): void {
    if (this.#phase !== 'syncing' || states.size === 0 || !hasStates(this.state.plannedFrom, states)) this.wake();
  }

  /** Ends the worker, not the pod. */
  stop(): Promise<void> {
    this.#stopping.abort();
    this.wake();
    return this.#running;
  }

  /**
   * Ends the worker, and then the containers, with their hooks and stop signals. Unlike a condemned pod, this one keeps
   * its phase. So it runs again after the boot, even without a controller or a server.
   */
  async stopForShutdown(): Promise<void> {
    this.state.ending.abort();
    await this.stop();
    this.#context.probes.forget(this.uid);
    const runtime = await readPodRuntime(this.#context.runtime, this.uid, this.state.runtime);
    await killContainers(this.#context, this.state.pod, runtime, new GracePeriod(this.#graceSeconds()));
  }

  get #stopped(): boolean {
    return this.#stopping.signal.aborted;
  }

  #graceSeconds(): number {
    return Math.min(this.#maxGraceSeconds, graceSecondsOf(this.state.pod));
  }

  #shorten(): void {
    this.#grace?.shorten(this.#graceSeconds());
  }

  async #loop(): Promise<void> {
    while (!this.#stopped && !this.#isGone()) {
      this.#dirty = false;
      let wait: number;
      const timed = this.#context.metrics.podWorkerDuration.startTimer({ operation_type: this.#operation() });
      try {
        wait = await this.#step();
        this.#noteStart();
        this.#backOff.forget('');
      } catch (error) {
        wait = this.#retryAfter(error);
      } finally {
        timed();
      }
      if (wait > 0 && !this.#dirty && !this.#stopped && !this.#isGone()) await this.#sleep(wait);
    }
    if (this.#isGone()) this.#onGone();
  }

  #operation(): string {
    if (this.#phase !== 'syncing') return 'kill';
    return this.#starting ? 'create' : 'sync';
  }

  /** How long the pod has taken to run, once. */
  #noteStart(): void {
    if (!this.#starting || this.#context.status.current(this.uid)?.phase !== 'Running') return;
    this.#starting = false;
    this.#context.metrics.podStartDuration.observe((performance.now() - this.#seenAt) / 1000);
  }

  #isGone(): boolean {
    return this.#phase === 'gone';
  }

  #retryAfter(error: unknown): number {
    for (const { signal } of [this.state.ending, this.#stopping])
      if (signal.aborted && error === signal.reason) return 0;
    const { namespace, name } = this.state.pod.metadata ?? {};
    if (error instanceof SyncError) {
      this.#context.logger.debug({ err: error, namespace, name }, 'pod sync is incomplete; will retry');
      if (error.retryMs !== undefined) return error.retryMs;
    } else {
      this.#context.logger.warn({ err: error, namespace, name, phase: this.#phase }, 'pod sync failed');
      if (this.#phase === 'syncing' && error instanceof Error)
        this.#context.events.pod(this.state.pod, 'Warning', 'FailedSync', `error determining status: ${error.message}`);
    }
    this.#backOff.next('');
    return this.#backOff.remainingSinceFailure('');
  }

  #sleep(ms: number): Promise<void> {
    return new Promise((resolve) => {
      const timer = setTimeout(resolve, ms);
      timer.unref();
      this.#wakeUp = () => {
        clearTimeout(timer);
        resolve();
      };
    });
  }

  /** Resolves to how long there is nothing to do, in milliseconds, unless something happens. */
  async #step(): Promise<number> {
    switch (this.#phase) {
      case 'syncing':
        return this.#sync();
      case 'terminating':
        return this.#terminate();
      case 'terminated':
        return this.#afterEnd();
      default:
        return 0;
    }
  }

  #shallEnd(): boolean {
    return (
      this.#removed || this.state.pod.metadata?.deletionTimestamp !== undefined || this.state.verdict !== undefined
    );
  }

  async #sync(): Promise<number> {
    const { state } = this;
    if (!this.#shallEnd()) this.#checkDeadline();
    if (!this.#shallEnd() && !state.admitted && isHeld(state.pod)) return this.#hold();
    if (!this.#shallEnd() && !state.admitted) {
      state.failures.clear();
      await this.#admit();
    }
    if (this.#starting)
      await waitForPredecessors(this.#context, state, this.#stoppingPods, () => this.#stopped || this.#shallEnd());
    if (this.#shallEnd()) {
      this.#phase = 'terminating';
      return 0;
    }
    if (this.#stopped) return 0;
    this.#allocate();
    this.#watchDeadline();
    const { finished, acted, retryMs } = await syncPod(this.#context, state);
    if (finished) {
      this.#phase = 'terminating';
      return 0;
    }
    if (acted) return 0;
    // Room may come free at any time.
    const resizeMs =
      state.pendingResize?.reason === 'Deferred' || state.resizeError !== undefined ? resizeRetryMs : resyncMs;
    return Math.min(retryMs ?? resyncMs, resizeMs, this.#untilDeadline() ?? resyncMs);
  }

  /** A held pod takes no room on the node, so it does not count as admitted. */
  async #hold(): Promise<number> {
    if (!this.#wasHeld) {
      await this.#admit().finally(() => {
        this.state.admitted = false;
      });
      this.#wasHeld = true;
      return 0;
    }
    await prepareSuccessor(this.#context, this.state);
    return resyncMs;
  }

  /** Gives the pod the resources it asks for, if the node has them. */
  #allocate(): void {
    const { state } = this;
    const { wanted, pendingResize: before } = state;
    const problem = resizeProblemInTurn(state, this.#otherStates(), this.#context.allocatable());
    state.pendingResize = problem;
    state.resizeDeferredAt = problem?.reason === 'Deferred' ? (state.resizeDeferredAt ?? performance.now()) : undefined;
    if (problem !== undefined) {
      if (problem.reason === before?.reason && problem.message === before?.message) return;
      const message = resizeMessage(problem.reason!, wanted, problem.message);
      this.#context.events.pod(wanted, 'Warning', `Resize${problem.reason}`, message);
      return;
    }
    if (isResized(wanted, state.pod)) {
      state.resizing = true;
      state.resizeGeneration = wanted.metadata.generation;
      this.#context.events.pod(wanted, 'Normal', 'ResizeStarted', resizeMessage('started', wanted));
    }
    state.pod = wanted;
  }

  /**
   * Decides once whether the pod may start here.
   *
   * 1. A pod whose status shows that it has been admitted before is not checked again, so that a
   *    restart of the kubelet refuses no running pod.
   * 2. Refuse a pod that the node cannot run at all, or not now, as during a shutdown or under
   *    pressure.
   * 3. If the node lacks resources, preempt other pods if that is allowed and frees enough.
   *    Otherwise refuse the pod.
   */
  async #admit(): Promise<void> {
    const { state } = this;
    const runs = (state.pod.status?.containerStatuses !== undefined && !this.#wasHeld) || isPodTerminal(state.pod);
    const unsupported = runs ? undefined : await unsupportedGroupsPolicy(this.#context, state.pod);
    const others = this.#others();
    const shortages = runs ? [] : shortagesFor(state.pod, others, this.#context.allocatable());
    const withoutPort = !runs && lacksPort(state.pod, others);
    state.admitted = true;
    if (runs) return;
    if (unsupported !== undefined) return this.#refuse(unsupported);
    if (this.#context.isShuttingDown())
      return this.#refuse({ reason: 'NodeShutdown', message: 'the node is shutting down.' });
    const pressed = pressureRefusal(state.pod, this.#context.pressures());
    if (pressed !== undefined) return this.#refuse(pressed);
    const forbidden = forbiddenSysctl(state.pod, this.#context.allowedSysctls);
    if (forbidden !== undefined) return this.#refuse(forbidden);
    const foreign = await unsupportedByHost(state.pod);
    if (foreign !== undefined) return this.#refuse(foreign);
    const unfit = await this.#misfit(withoutPort);
    if (unfit !== undefined && (shortages.length === 0 || isCritical(state.pod))) return this.#refuse(unfit);
    const victims = shortages.length === 0 ? [] : podsToPreempt(state.pod, this.#others(), shortages);
    if (victims !== undefined)
      return waitFor(this.#context.events, state.pod, 'the pods that it preempts to stop', () =>
        this.#preempt(victims),
      );
    const refused = shortages[0]?.refusal;
    if (refused !== undefined) this.#refuse(refused);
  }

  /** Labels and taints may have changed since the node was last seen: that is no reason to refuse a pod. */
  async #misfit(withoutPort: boolean): Promise<Refusal | undefined> {
    const { pod } = this.state;
    const seen = misfit(pod, await this.#context.nodeObject(false), withoutPort);
    return seen && misfit(pod, await this.#context.nodeObject(true), withoutPort);
  }

  #refuse({ reason, message, diagnosis }: Refusal): void {
    this.#context.events.pod(this.state.pod, 'Warning', reason, message);
    this.state.verdict = { reason, message: `Pod was rejected: ${message}`, refused: true, diagnosis };
  }

  #untilDeadline(): number | undefined {
    const { activeDeadlineSeconds } = this.state.pod.spec ?? {};
    const started = this.#context.status.current(this.uid)?.startTime ?? this.state.pod.status?.startTime;
    if (activeDeadlineSeconds === undefined || started === undefined) return undefined;
    return Math.max(0, Date.parse(started) + activeDeadlineSeconds * 1000 - Date.now());
  }

  /** The deadline also ends a step that waits, such as for a stalled pull. */
  #watchDeadline(): void {
    clearTimeout(this.#deadlineTimer);
    if (this.state.pod.spec?.activeDeadlineSeconds === undefined) return;
    // The first step sets the start time.
    const waitMs = Math.min(this.#untilDeadline() ?? 1000, resyncMs);
    this.#deadlineTimer = setTimeout(
      guarded(this.#context.logger, () => {
        if (this.#stopped || this.#phase !== 'syncing' || this.#shallEnd() || isPodTerminal(this.state.pod)) return;
        this.#checkDeadline();
        if (this.#shallEnd()) this.wake();
        else this.#watchDeadline();
      }),
      waitMs,
    ).unref();
  }

  #checkDeadline(): void {
    if (this.#untilDeadline() !== 0 || isPodTerminal(this.state.pod)) return;
    const message = 'Pod was active on the node longer than the specified deadline';
    this.#context.events.pod(this.state.pod, 'Normal', 'DeadlineExceeded', message);
    this.state.verdict = { reason: 'DeadlineExceeded', message };
  }

  async #terminate(): Promise<number> {
    const { state } = this;
    const context = this.#context;
    context.probes.stopLiveness(this.uid);
    state.runtime = await readPodRuntime(context.runtime, this.uid, state.runtime);
    if (this.#removed && hasFinished(state.runtime)) {
      // After a restart, the node may find hundreds of these. Nothing waits for them.
      this.#hasStopped = true;
      await this.#inRemovalQueue(() => this.#stopAndRelease());
    } else await this.#stopAndRelease();
    return 0;
  }

  /**
   * The order matters, because others take a final status to mean that nothing of the pod runs.
   *
   * 1. If the pod was Ready, give the proxies time to stop sending it connections.
   * 2. Stop the containers, and read the runtime again. If one still runs, fail and try again
   *    later.
   * 3. Flush the pod's NFS shares and release its devices, and only then report the final status.
   * 4. Release the pod's volumes. An evicted pod also loses its containers, to free the disk.
   */
  async #stopAndRelease(): Promise<void> {
    const { state } = this;
    const context = this.#context;
    const wasReady = isPodReady(state.pod) || isConditionTrue(context.status.current(this.uid)?.conditions, 'Ready');
    if (!this.#removed) await reportStatus(context, state, false);
    if (wasReady && this.#grace === undefined) await this.#leaveEndpoints();
    if (this.#stopped) return;
    await this.#kill();
    state.runtime = await readPodRuntime(context.runtime, this.uid, state.runtime);
    if (state.runtime.containers.some(isRunning)) throw new SyncError('a container is still running');
    this.#hasStopped = true;
    context.probes.forget(this.uid);
    // A terminal phase lets a replacement start, and frees the pod's devices for other nodes.
    if (!this.#removed) await this.#flushShares();
    await releaseClaims(context, state.pod);
    if (!this.#removed) await reportStatus(context, state, true);
    // Volumes and layers are removed in parallel, so that a stuck one does not keep the other on the disk.
    const isEvicted = (state.verdict?.reason ?? state.pod.status?.reason) === 'Evicted';
    const steps = [
      releasePod(context, state.pod, this.#stopping.signal),
      ...(isEvicted ? [removeContainers(context, state)] : []),
    ];
    for (const step of await Promise.allSettled(steps)) if (step.status === 'rejected') throw step.reason;
    this.#phase = 'terminated';
  }

  /** The pod's own grace period begins after this wait, but a limit that the node has set includes it. */
  async #leaveEndpoints(): Promise<void> {
    if (!this.#shallEnd()) return;
    const startedAt = performance.now();
    // A forced deletion and a hard eviction have one second, and do not wait.
    await this.#context.endpointRemoval?.wait(this.state, () => Math.floor(this.#graceSeconds() / 2) * 1000);
    const waitedSeconds = Math.round((performance.now() - startedAt) / 1000);
    this.#maxGraceSeconds = Math.max(1, this.#maxGraceSeconds - waitedSeconds);
  }

  /** Readiness is reported meanwhile: a Service without other endpoints uses those that are ending, while they serve. */
  async #kill(): Promise<void> {
    const { state } = this;
    this.#grace = new GracePeriod(this.#graceSeconds());
    const killing = killPod(this.#context, state.pod, state.runtime, this.#grace);
    let isKilling = true;
    const done = (): void => {
      isKilling = false;
      this.#wakeUp();
    };
    killing.then(done, done);
    while (isKilling) {
      if (!this.#dirty) await this.#sleep(resyncMs);
      this.#dirty = false;
      if (isKilling && !this.#removed) await reportStatus(this.#context, state, false);
    }
    await killing.catch(async (error: unknown) => {
      await this.#reportFailedKill(error);
      throw error;
    });
  }

  async #flushShares(): Promise<void> {
    const { paths, events } = this.#context;
    try {
      await flushShares(volumeDirectory(paths, this.uid, nfs.name, ''), this.#stopping.signal);
    } catch (error) {
      if (!this.#stopped)
        events.pod(this.state.pod, 'Warning', 'FailedKillPod', `error killing pod: ${errorMessage(error)}`);
      throw error;
    }
  }

  async #reportFailedKill(error: unknown): Promise<void> {
    const { paths, events } = this.#context;
    const advice = await silentShareAdvice(volumeDirectory(paths, this.uid, nfs.name, ''), this.#stopping.signal);
    if (this.#stopped) return;
    events.pod(this.state.pod, 'Warning', 'FailedKillPod', `error killing pod: ${advice ?? errorMessage(error)}`);
  }

  /** The API server deletes a finished pod without a grace period, and does not wait for its node. */
  #inRemovalQueue(remove: () => Promise<void>): Promise<void> {
    const { namespace = '', deletionGracePeriodSeconds } = this.state.pod.metadata ?? {};
    const isAwaited = !this.#removed && deletionGracePeriodSeconds !== 0;
    return this.#context.removalQueue({ namespace, isAwaited, signal: this.#stopping.signal }, remove);
  }

  async #afterEnd(): Promise<number> {
    const { state } = this;
    const deleted = state.pod.metadata?.deletionTimestamp !== undefined;
    if (!this.#removed && !deleted) return resyncMs;
    if (!this.#removed) {
      await reportStatus(this.#context, state, true);
      await this.#context.status.flush(this.uid);
      if (this.#stopped) return resyncMs;
    }
    await this.#inRemovalQueue(async () => {
      state.runtime = await readPodRuntime(this.#context.runtime, this.uid, state.runtime);
      await removePod(this.#context, state.pod, state.runtime, this.#stopping.signal);
    });
    if (!this.#removed) await this.#deleteFromApi();
    this.#context.status.forget(this.uid);
    this.#phase = 'gone';
    return 0;
  }

  /** The last thing a pod's node does for it: lets the API forget the object, and that one only. */
  async #deleteFromApi(): Promise<void> {
    const { namespace = '', name = '' } = this.state.pod.metadata ?? {};
    try {
      await this.#context.client.delete(
        pods,
        { namespace, name },
        { gracePeriodSeconds: 0, preconditions: { uid: this.uid } },
      );
    } catch (error) {
      if (!isApiError(error, 'NotFound') && !isApiError(error, 'Conflict')) throw error;
    }
  }
}
