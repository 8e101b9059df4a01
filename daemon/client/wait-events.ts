// The event `Waiting`, which names the step that keeps a pod from starting although nothing has failed.
import { type Clock, systemClock } from '../lib/clock.ts';

export const waitingReason = 'Waiting';
/** A shorter wait is ordinary, and gets no event. */
export const longWaitMs = 10_000;
/** Kubernetes events expire, so the event is reported again at this interval for as long as the wait lasts. */
const repeatMs = 600_000;

/**
 * Runs `step`. If the step is still running after `longWaitMs`, calls `report`, and again every `repeatMs`. The step
 * can stop these reports early by calling `endWait`.
 */
export async function reportingLongWait<T>(
  report: () => void,
  step: (endWait: () => void) => Promise<T>,
  clock: Clock = systemClock,
): Promise<T> {
  const due = (): void => {
    cancel = clock.after(repeatMs, due);
    report();
  };
  let cancel = clock.after(longWaitMs, due);
  try {
    return await step(() => cancel());
  } finally {
    cancel();
  }
}
