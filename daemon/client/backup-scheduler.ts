// Schedules both snapshots and volume backups: computes when the next run is due, and provides the loop that checks for due runs.
import type { Schedule } from '../apimachinery/cron/schedule.ts';
import type { Clock } from '../lib/clock.ts';
import { errorMessage } from '../lib/errors.ts';
import type { ClientLogger } from './client-logger.ts';
import { createWorkQueue, type WorkQueue } from './work-queue.ts';

/** Timers do not notice a change of the system clock, so the time is read this often. */
export const pollMs = 30_000;
/** Servers' clocks may differ by this much. */
const clockToleranceMs = 60_000;
const key = 'schedule';

/**
 * Returns when the next run is due, in milliseconds since the epoch. If the last run lies in the future, the clock was
 * set back. The next run is then due at once, and does not wait for the clock to catch up.
 */
export function nextRunAt(lastRunAt: number | undefined, schedule: Schedule, now: number): number {
  if (lastRunAt === undefined || lastRunAt > now + clockToleranceMs) return now;
  return schedule.next(lastRunAt, lastRunAt) ?? Number.POSITIVE_INFINITY;
}

export interface BackupSchedulerOptions {
  /** The name of the work queue, in logs and metrics. */
  readonly name: string;
  /**
   * Starts the runs that are due. May return the milliseconds until it should be called again. It is
   * called again after `pollMs` at the latest.
   */
  pass(): Promise<number | undefined>;
  /** The delay before a failed `pass` is retried. The delay doubles with each further failure, up to `pollMs`. */
  readonly retryMs: number;
  readonly clock: Clock;
  /** The logger for failed passes. */
  readonly logger?: ClientLogger;
}

/** Calls `pass`, never concurrently: after `wake`, after the delay that the previous call returned, and at least every `pollMs`. */
export class BackupScheduler {
  readonly #queue: WorkQueue;
  #error: string | undefined;

  constructor({ name, pass, retryMs, clock, logger }: BackupSchedulerOptions) {
    this.#queue = createWorkQueue(name, { ...(logger && { logger }), clock, baseDelayMs: retryMs, maxDelayMs: pollMs });
    this.#queue.run(async () => {
      try {
        this.wake(Math.min(pollMs, (await pass()) ?? pollMs));
        this.#error = undefined;
      } catch (error) {
        this.#error = errorMessage(error);
        throw error;
      }
    }, 1);
  }

  /** Why the last pass failed. */
  get error(): string | undefined {
    return this.#error;
  }

  wake(afterMs = 0): void {
    this.#queue.addAfter(key, afterMs);
  }

  /** Resolves when the pass in flight has ended. */
  stop(): Promise<void> {
    return this.#queue.shutDown();
  }
}
