import { setTimeout as sleep } from 'node:timers/promises';
import { isPodTerminal } from '../../apimachinery/conditions.ts';
import { podsCgroupPath } from '../../host/cgroup-names.ts';
import type { FileSystems } from '../../host/file-systems.ts';
import type { Trash } from '../../volumes/entries/node/index.ts';
import { cgroupUsage } from '../container/cgroup-usage.ts';
import { uidOf } from '../container/labels.ts';
import { unconfirmedStopSignal } from '../container/stop-signal.ts';
import type { KubeletContext } from '../context.ts';
import type { ImageGarbageCollector } from '../images/image-garbage-collection.ts';
import { removeContainers } from '../pods/clean-up.ts';
import { isCritical } from '../pods/critical-pod.ts';
import { graceSecondsOf } from '../pods/grace-period.ts';
import { minimumGraceSeconds } from '../pods/kill.ts';
import { isRunning } from '../pods/pod-runtime.ts';
import type { Verdict } from '../pods/pod-state.ts';
import type { PodWorker } from '../pods/pod-worker.ts';
import type { PodWorkers } from '../pods/pod-workers.ts';
import { evictionOrder, measurePods } from './eviction-ranking.ts';
import {
  describeShortage,
  evictionMessage,
  isDiskFull,
  type Reading,
  readSignals,
  type Shortage,
  withResticStartUpMemory,
} from './eviction-signals.ts';
import { ThresholdTracker } from './eviction-thresholds.ts';
import { type FillingReading, fillingDisks } from './filling-disks.ts';
import { podsOverStorageLimits } from './local-storage-limits.ts';
import type { NodeHealth } from './node-health.ts';
import type { PodStorage } from './pod-storage.ts';
import { usageRecorder } from './usage-history.ts';

/** Measuring costs; while the disk is short, limits are checked every time. */
const limitsIntervalMs = 10_000;
const reason = 'Evicted';
const hardGraceSeconds = 1;
/** This long after its grace period, the containers of a victim whose worker is busy with something else are stopped without their hooks. */
const killAfterMs = 3000;
/** How long after a victim's grace period nobody else is evicted while it is being cleaned up. */
const cleanUpTimeoutMs = 30_000;
const cleanUpPollMs = 250;
/** The runtime and some file systems give space back a moment after it was freed. */
const settleMs = 5000;
/** Shorter: pods that finish all the time must not keep alive the one that fills the disk. */
const reclaimSettleMs = 2000;
/** A file takes at least one block, so an image's size limits how many inodes it frees. */
const bytesPerInode = 4096;
const conditions = ['memory', 'disk', 'pid'] as const;

export interface EvictionOptions {
  readonly context: KubeletContext;
  readonly workers: PodWorkers;
  readonly health: NodeHealth;
  readonly storage: PodStorage;
  readonly collector: ImageGarbageCollector;
  readonly fileSystems: () => Promise<FileSystems>;
  /** The limit of the `kubepods` cgroup; 0: none. */
  readonly podsMemoryBytes: number;
  /** The trash of deleted volumes, which gives way first. */
  readonly trash?: Pick<Trash, 'isGivingWay'>;
  readonly refreshNode: () => void;
  /** Aborted when the kubelet stops. */
  readonly signal: AbortSignal;
}

const isLive = ({ phase }: PodWorker): boolean => phase === 'syncing' || phase === 'terminating';

const mostUrgent = (shortages: readonly Shortage[]): Shortage | undefined =>
  shortages.find(({ isHard }) => isHard) ?? shortages.find(({ isDue }) => isDue);

/** Watches memory, disks and PIDs, reports pressure, and ends pods one at a time while there is too little. Never waits for the API. */
export class EvictionManager {
  readonly #options: EvictionOptions;
  readonly #thresholds: ThresholdTracker;
  readonly #pressedAt = new Map<Shortage['condition'], number>();
  /** The pods that were already evicted, so that a stuck one is not chosen again. */
  readonly #victims = new WeakSet<PodWorker>();
  #filling: readonly FillingReading[] = [];
  #limitsDueAt = 0;
  #settledAt = 0;

  constructor(options: EvictionOptions) {
    this.#options = options;
    this.#thresholds = new ThresholdTracker(options.context.settings.eviction.thresholds);
  }

  async check(): Promise<void> {
    const shortages = await this.#shortages();
    this.#reportPressure(shortages, await this.#options.fileSystems());
    const isDiskShort = shortages.some(({ condition }) => condition === 'disk');
    const shortage = mostUrgent(shortages);
    // Pods choose how long their volumes take to measure, which must not put off an eviction for memory or PIDs.
    const canWait = shortage?.isHard !== true || shortage.condition === 'disk';
    if (canWait && (isDiskShort || performance.now() >= this.#limitsDueAt) && (await this.#enforceLimits())) return;
    if (shortage === undefined) return;
    if (shortage.condition === 'disk') await this.#reclaimDisk(shortages.some(isDiskFull));
    if (performance.now() < this.#settledAt) return;
    const lasting = mostUrgent((await this.#shortages()).filter(({ signal }) => signal === shortage.signal));
    if (lasting === undefined) return;
    if (await this.#removeNeededImages(lasting)) this.#settledAt = performance.now() + reclaimSettleMs;
    else await this.#evictFor(lasting);
  }

  /** Removes the images of evicted and waiting pods, if that can end the shortage. Returns whether it removed any. */
  async #removeNeededImages({ fileSystem, resource, threshold, available }: Shortage): Promise<boolean> {
    const { collector, fileSystems } = this.#options;
    if (fileSystem === undefined || (fileSystem === 'node' && (await fileSystems()).images !== undefined)) return false;

    // A shortage lasts above its threshold until the minimum reclaim is free too.
    const missing = Math.max(1, threshold - available);
    const bytes = resource === 'inodes' ? missing * bytesPerInode : missing;
    return Boolean(await collector.endShortage(bytes).catch(this.#warn('cannot remove unused images')));
  }

  async #shortages(): Promise<Shortage[]> {
    const { context, fileSystems, podsMemoryBytes: limitBytes } = this.#options;
    const { cgroups, logger } = context;
    const workingSetBytes = async (): Promise<number> =>
      (await cgroupUsage(podsCgroupPath(cgroups), cgroups)).workingSetBytes;
    const sources = { ...(await fileSystems()), pods: limitBytes === 0 ? undefined : { limitBytes, workingSetBytes } };
    const read = () => readSignals(sources, (err) => logger.warn({ err }, 'cannot read an eviction signal'));
    const all = await read();
    await usageRecorder.offer(all).catch(this.#warn("cannot record the node's usage"));
    const readings = await this.#withoutDisksWithTrash(all, sources, read);
    this.#filling = fillingDisks(readings, context.settings.eviction.thresholds, this.#filling);
    this.#options.health.fillingDisks = this.#filling.map(({ fileSystem = 'node', resource, evictsPods }) => ({
      path: sources[fileSystem] ?? sources.node,
      lacksInodes: resource === 'inodes',
      evictsPods,
    }));
    return this.#thresholds.update(readings.map(withResticStartUpMemory));
  }

  /** A disk that fills is neither reported nor a cause of evictions while its trash can still give way. */
  async #withoutDisksWithTrash(readings: Reading[], paths: FileSystems, read: () => Promise<Reading[]>) {
    const { context, trash } = this.#options;
    const fillingOf = (readings: readonly Reading[], before: readonly Reading[]) =>
      new Set(fillingDisks(readings, context.settings.eviction.thresholds, before).map(({ fileSystem }) => fileSystem));
    let rest = readings;
    for (const fileSystem of fillingOf(readings, this.#filling)) {
      const isShort = async (): Promise<boolean> => fillingOf(await read(), []).has(fileSystem);
      const path = paths[fileSystem ?? 'node'] ?? paths.node;
      if (await trash?.isGivingWay(path, isShort).catch(this.#warn('cannot read the trash')))
        rest = rest.filter((reading) => reading.fileSystem !== fileSystem);
    }
    return rest;
  }

  #reportPressure(shortages: readonly Shortage[], fileSystems: FileSystems): void {
    const { context, health, refreshNode } = this.#options;
    // A condition outlasts its shortage, so that the scheduler does not send pods back and forth.
    const transitionMs = context.settings.eviction.pressureTransitionMs;
    const now = performance.now();
    for (const shortage of shortages.toReversed()) {
      this.#pressedAt.set(shortage.condition, now);
      health.pressureCauses[shortage.condition] = describeShortage(shortage, fileSystems);
    }
    const isPressed = (condition: Shortage['condition']): boolean =>
      now - (this.#pressedAt.get(condition) ?? Number.NEGATIVE_INFINITY) <= transitionMs;
    const before = health.pressures;
    health.pressures = { memory: isPressed('memory'), disk: isPressed('disk'), pid: isPressed('pid') };
    if (conditions.some((condition) => before[condition] !== health.pressures[condition])) refreshNode();
  }

  /** Returns whether a pod was evicted. */
  async #enforceLimits(): Promise<boolean> {
    const { context, workers, storage } = this.#options;
    const over = await podsOverStorageLimits(context, workers, storage);
    this.#limitsDueAt = performance.now() + limitsIntervalMs;
    await Promise.all(
      over.map(({ worker, ...limit }) => this.#evict(worker, 'ephemeralpodfs.limit', { reason, ...limit })),
    );
    return over.length > 0;
  }

  /** Frees what costs no running pod its life: the containers of finished pods, then unused images. */
  async #reclaimDisk(isFull: boolean): Promise<void> {
    const { context, workers, storage, collector } = this.#options;
    let hasFreed = false;
    for (const { phase, state } of workers.all) {
      // Until the API knows that a pod has finished, its containers are the only record of that.
      if (phase !== 'terminated' || !isPodTerminal(state.wanted) || state.runtime.containers.length === 0) continue;
      if (isFull) await storage.discard(state).catch(this.#warn('cannot free the disk space of a finished pod'));
      await removeContainers(context, state).then(() => {
        hasFreed = true;
      }, this.#warn('cannot remove the containers of a finished pod'));
    }
    const images = await collector.collect(true).catch(this.#warn('cannot remove unused images'));
    if (hasFreed || images?.freed) await sleep(reclaimSettleMs);
  }

  async #evictFor(shortage: Shortage): Promise<void> {
    const { context, workers, storage, fileSystems } = this.#options;
    const states = workers.all
      .filter((worker) => isLive(worker) && !this.#victims.has(worker) && !isCritical(worker.state.pod))
      .map(({ state }) => state);
    if (states.length === 0) return;
    const usage = await measurePods({ context, storage, fileSystems: await fileSystems() }, states, shortage);
    const pods = states.map(({ pod }) => pod);
    const [victim] = evictionOrder(pods, usage, shortage.resource);
    const worker = victim && workers.get(uidOf(victim));
    if (worker === undefined) return;
    const allowed = shortage.isHard ? 0 : context.settings.eviction.maxPodGraceSeconds;
    const graceSeconds = Math.max(hardGraceSeconds, Math.min(allowed, graceSecondsOf(worker.state.pod)));
    const verdict = { reason, message: evictionMessage(shortage), isDisruption: true };
    await this.#evict(worker, shortage.signal, verdict, graceSeconds);
  }

  /** Resolves when what the pod had is free again, or after a timeout. */
  async #evict(
    worker: PodWorker,
    signal: string,
    verdict: Verdict,
    graceSeconds: number = hardGraceSeconds,
  ): Promise<void> {
    const { context } = this.#options;
    const { pod } = worker.state;
    const { message } = verdict;
    this.#victims.add(worker);
    context.events.pod(pod, 'Warning', reason, message);
    context.metrics.evictions.inc({ eviction_signal: signal });
    context.logger.warn({ namespace: pod.metadata.namespace, pod: pod.metadata.name, message }, 'evicting a pod');
    worker.condemn(verdict, graceSeconds);
    await this.#waitForCleanUp(worker, verdict, graceSeconds);
    this.#settledAt = performance.now() + settleMs;
  }

  async #waitForCleanUp(worker: PodWorker, verdict: Verdict, graceSeconds: number): Promise<void> {
    const { context, storage, signal } = this.#options;
    let graceEndsAt = performance.now() + graceSeconds * 1000;
    let isKilled = false;
    while (isLive(worker) && !signal.aborted && performance.now() < graceEndsAt + cleanUpTimeoutMs) {
      await sleep(cleanUpPollMs);
      // A hard threshold cuts a long grace period short.
      if (graceSeconds > hardGraceSeconds && (await this.#shortages()).some(({ isHard }) => isHard)) {
        graceEndsAt = Math.min(graceEndsAt, performance.now() + hardGraceSeconds * 1000);
        worker.condemn(verdict, hardGraceSeconds);
      }
      if (performance.now() < graceEndsAt + killAfterMs) continue;
      if (!isKilled && worker.phase === 'syncing') {
        isKilled = true;
        for (const { status } of worker.state.runtime.containers.filter(isRunning))
          context.runtime
            .stopContainer(status.id, minimumGraceSeconds, unconfirmedStopSignal(status))
            .catch(this.#warn('cannot kill a container of an evicted pod'));
      } else if ((await this.#shortages()).some(isDiskFull))
        await storage.discard(worker.state).catch(this.#warn('cannot free the disk space of an evicted pod'));
    }
  }

  /** For `catch`: a step that fails must not stop the eviction. */
  #warn(message: string): (error: unknown) => undefined {
    return (err) => void this.#options.context.logger.warn({ err }, message);
  }
}
