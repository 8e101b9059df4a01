import type { PersistentVolume } from '../../../apimachinery/types/core-v1.ts';
import { persistentvolumes, pods } from '../../../apimachinery/types/resources.ts';
import type { SharedInformers } from '../../../client/informer.ts';
import { createWorkQueue, type WorkQueue } from '../../../client/work-queue.ts';
import { sleepUnlessAborted } from '../../../lib/bounded-wait.ts';
import type { Logger } from '../../../lib/logger.ts';
import { operationOf } from '../rules/operation.ts';
import { type RunOptions, runStep, stepKeyOf } from './operation-run.ts';

/**
 * The number of workers is unlimited, since they mostly wait. A new volume whose restore or clone keeps failing
 * occupies a worker until its claim is deleted, so with any limit such claims could block all other operations.
 */
const workers = Number.POSITIVE_INFINITY;
const recheckMs = 1000;

export type OperationControllerOptions = Omit<RunOptions, 'followChanges'> & {
  readonly informers: SharedInformers;
  readonly logger: Logger;
};

interface StepInFlight {
  readonly ending: AbortController;
  /** The volume as the running step has read it. */
  volume?: PersistentVolume;
}

/** Carries out the operations that are requested on local-path volumes. Runs on the leader. */
export class VolumeOperationController {
  readonly #options: RunOptions;
  readonly #queue: WorkQueue;
  readonly #steps = new Map<string, StepInFlight>();
  readonly #waiters = new Set<AbortController>();
  readonly #subscriptions: readonly (() => void)[];
  #changes = 0;
  #isStopped = false;

  constructor({ informers, logger, ...options }: OperationControllerOptions) {
    this.#options = { ...options, followChanges: (signal) => this.#followChanges(signal) };
    this.#queue = createWorkQueue('volume_operations', { logger, clock: options.clock, maxDelayMs: 10_000 });
    const onVolume = (volume: PersistentVolume): void => this.#onVolume(volume);
    this.#subscriptions = [
      informers.informer(persistentvolumes).addHandler({
        onAdd: onVolume,
        onUpdate: onVolume,
        onDelete: ({ metadata }) => this.#steps.get(metadata.name ?? '')?.ending.abort(),
      }),
      informers.informer(pods).addHandler({ onDelete: () => this.#wake() }),
    ];
    this.#queue.run((name) => this.#run(name), workers);
  }

  /** Stops the controller. Jobs on the nodes continue, and the next leader follows them. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    for (const unsubscribe of this.#subscriptions) unsubscribe();
    for (const { ending } of this.#steps.values()) ending.abort();
    await this.#queue.shutDown();
  }

  #onVolume(volume: PersistentVolume): void {
    const { name = '', resourceVersion } = volume.metadata;
    const { volume: read, ending } = this.#steps.get(name) ?? {};
    const isNewer = Number(resourceVersion) > Number(read?.metadata.resourceVersion);
    if (read !== undefined && isNewer && stepKeyOf(volume) !== stepKeyOf(read)) ending?.abort();
    if (operationOf(volume) !== undefined) this.#queue.add(name);
    this.#wake();
  }

  async #run(name: string): Promise<void> {
    for (let hasMore = true; hasMore && !this.#isStopped;) {
      const step: StepInFlight = { ending: new AbortController() };
      this.#steps.set(name, step);
      try {
        hasMore = await runStep(this.#options, name, step.ending.signal, (volume) => {
          step.volume = volume;
        });
      } catch (error) {
        if (!step.ending.signal.aborted) throw error;
      } finally {
        step.ending.abort();
        this.#steps.delete(name);
      }
    }
  }

  #followChanges(signal: AbortSignal): () => Promise<void> {
    let seen = this.#changes;
    return async () => {
      const changed = new AbortController();
      if (seen !== this.#changes) changed.abort();
      this.#waiters.add(changed);
      await sleepUnlessAborted(recheckMs, AbortSignal.any([signal, changed.signal]), { clock: this.#options.clock });
      this.#waiters.delete(changed);
      seen = this.#changes;
      signal.throwIfAborted();
    };
  }

  #wake(): void {
    this.#changes++;
    for (const waiter of this.#waiters) waiter.abort();
  }
}
