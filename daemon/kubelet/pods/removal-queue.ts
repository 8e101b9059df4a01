import { availableParallelism } from 'node:os';
import { within } from '../../lib/bounded-wait.ts';
import type { Clock } from '../../lib/clock.ts';
import { KeyedSemaphore } from '../../lib/semaphore.ts';

/** With one for each core, a pod that starts meanwhile still gets half a core. */
export const removalSlots = Math.max(2, availableParallelism());
/** A removal that takes longer gives up its slot: it may be waiting for a share, a CSI driver or a stuck shim. */
export const slotTimeoutMs = 3000;

export interface Removal {
  readonly namespace: string;
  /** The API keeps the pod until it is removed, so a drain or a StatefulSet may be waiting. */
  readonly isAwaited: boolean;
  /** If this aborts while the removal is queued, it never runs, and the queue rejects with the reason. */
  readonly signal: AbortSignal;
}

export type RemovalQueue = (removal: Removal, remove: () => Promise<void>) => Promise<void>;

/**
 * Removes a few pods at a time. A node can hold any number of finished pods, and removing them all at once leaves
 * the runtime no time for anything else.
 *
 * Awaited removals have slots of their own, so they never wait behind the finished pods of a Job. Only the first
 * removal of each namespace waits for a slot, so namespaces take turns.
 */
export function createRemovalQueue(clock: Clock, limit = removalSlots): RemovalQueue {
  const slots = new KeyedSemaphore(limit);
  const turns = new KeyedSemaphore(1);

  return async ({ namespace, isAwaited, signal }, remove) => {
    const lane = isAwaited ? 'awaited' : 'finished';
    const startInSlot = (): Promise<{ removed: Promise<void> }> =>
      new Promise((resolve, reject) => {
        const holdSlot = (): Promise<void> => {
          const removed = remove();
          resolve({ removed });
          return within(slotTimeoutMs, removed, { clock });
        };
        slots.run(lane, signal, holdSlot).catch(reject);
      });

    const { removed } = await turns.run(`${lane}/${namespace}`, signal, startInSlot);
    await removed;
  };
}
