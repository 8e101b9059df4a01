import { unlessNotFound } from '../../apimachinery/api-error.ts';
import { keyOf } from '../../apimachinery/object-key.ts';
import { parseTime } from '../../apimachinery/time.ts';
import type { Pod } from '../../apimachinery/types/core-v1.ts';
import type { PodDisruptionBudget } from '../../apimachinery/types/policy-v1.ts';
import { pods } from '../../apimachinery/types/resources.ts';
import { own } from '../../lib/own-keys.ts';
import type { ControllerContext } from '../controller-context.ts';
import { objectKey } from '../object-key.ts';

/** An eviction that the API let through counts as done for this long; then it is taken for lost. */
const evictionTimeoutMs = 2 * 60_000;
/** An eviction in flight looks overdue after a clock jump, or if its server's clock is behind. It gets this long to end. */
const minWaitMs = 5000;

export interface Evictions {
  /** For `status.disruptedPods`. */
  readonly inFlight: Record<string, string>;
  /** Pods that were not deleted after all. */
  readonly notDeleted: Pod[];
  recheckMs?: number;
}

/** Tells the evictions in a budget's status that are in flight from those that were lost. */
export class LostEvictions {
  readonly #context: Pick<ControllerContext, 'client' | 'clock'>;
  /** By budget and eviction, on the monotonic clock. */
  readonly #deadlines = new Map<string, ReadonlyMap<string, number>>();

  constructor(context: Pick<ControllerContext, 'client' | 'clock'>) {
    this.#context = context;
  }

  /** Evictions whose pod is gone or terminating have happened, and are left out. */
  async check(budget: PodDisruptionBudget, members: readonly Pod[]): Promise<Evictions> {
    const { clock } = this.#context;
    const evictions: Evictions = { inFlight: {}, notDeleted: [] };
    const deadlines = new Map<string, number>();
    for (const pod of members) {
      const { name = '', deletionTimestamp } = pod.metadata;
      const since = own(budget.status?.disruptedPods ?? {}, name);
      if (since === undefined || deletionTimestamp !== undefined) continue;
      const id = `${name} ${since}`;
      const waitMs = Math.max(minWaitMs, (parseTime(since) ?? 0) + evictionTimeoutMs - clock.now());
      const deadline = this.#deadlines.get(keyOf(budget))?.get(id) ?? clock.elapsed() + waitMs;
      deadlines.set(id, deadline);
      const leftMs = deadline - clock.elapsed();
      if (leftMs <= 0 && (await this.#isSpared(pod))) evictions.notDeleted.push(pod);
      else evictions.inFlight[name] = since;
      if (leftMs > 0) evictions.recheckMs = Math.min(evictions.recheckMs ?? leftMs, leftMs);
    }
    this.#deadlines.set(keyOf(budget), deadlines);
    return evictions;
  }

  /** The budget is gone. */
  forget(key: string): void {
    this.#deadlines.delete(key);
  }

  /** Reads the pod, because the cache may lack its deletion. */
  async #isSpared(pod: Pod): Promise<boolean> {
    const fresh = await unlessNotFound(this.#context.client.get(pods, objectKey(pod)));
    return fresh !== undefined && fresh.metadata.uid === pod.metadata.uid && !fresh.metadata.deletionTimestamp;
  }
}
