// Removes a point-in-time copy as soon as pods need its space: while it is made or read, and also while it waits for a
// hook or for the other volumes of its group.
import { dirname } from 'node:path';
import { DiskReserve } from '../../../../host/disk-reserve.ts';
import { findFileSystems } from '../../../../host/file-systems.ts';
import type { JobContext } from '../../../operations/node/job.ts';
import { lock } from './locks.ts';
import { removeScratch } from './snapshots.ts';

export const diskIsFull = new Error('it would have filled the disk');

export class ScratchGuard {
  readonly #context: JobContext;
  readonly #scratch: string;
  readonly #full = new AbortController();
  #watch: AbortController | undefined;

  constructor(context: JobContext, scratch: string) {
    this.#context = context;
    this.#scratch = scratch;
  }

  /** Begins to watch the free space. Rejects if the disk is nearly full already. */
  async start(): Promise<void> {
    const { kubelet, signal } = this.#context;
    const { thresholds } = kubelet.settings.eviction;
    const fileSystems = await findFileSystems(kubelet)();
    const reserve = await DiskReserve.at(dirname(this.#scratch), {
      fileSystems,
      thresholds,
      files: 'temporary',
      signal,
    });
    await reserve.require({ bytes: 0, inodes: 0 });

    this.#watch = new AbortController();
    this.watch(reserve);
  }

  /** Adds space to watch, until `stop`. A copy inside a file-backed volume takes that volume's space. */
  watch(reserve: Pick<DiskReserve, 'shortage'>): void {
    if (this.#watch === undefined) return;
    this.#removeAtShortage(reserve, this.#watch.signal).catch((err: unknown) =>
      this.#context.kubelet.logger.warn({ err, path: this.#scratch }, 'cannot remove the copy of a volume yet'),
    );
  }

  stop(): void {
    this.#watch?.abort();
  }

  /** Runs a task that writes or reads the copy. Rejects with `diskIsFull` if the copy is given up before or meanwhile. */
  async use<T>(signal: AbortSignal, task: (signal: AbortSignal) => Promise<T>): Promise<T> {
    const full = this.#full.signal;
    full.throwIfAborted();
    const unlock = await lock([this.#scratch], signal);
    try {
      return await task(AbortSignal.any([signal, full]));
    } catch (error) {
      throw full.reason ?? error;
    } finally {
      unlock();
    }
  }

  /** Removes the copy, once no task uses it. */
  async remove(): Promise<void> {
    const { signal } = this.#context;
    this.stop();
    const unlock = await lock([this.#scratch], signal);
    await removeScratch(this.#scratch, signal).finally(unlock);
  }

  async #removeAtShortage(reserve: Pick<DiskReserve, 'shortage'>, until: AbortSignal): Promise<void> {
    if ((await reserve.shortage(until)) === undefined) return;
    this.#full.abort(diskIsFull);
    await this.remove();
  }
}
