import { nextTurn } from '../../lib/time-slices.ts';

/**
 * The code of one write is larger than a processor's caches: a request that runs through it alone finds nothing where the one before left it.
 * So requests that arrive in one turn of the event loop begin together at its end. Each `await` then lets the next one take the same step
 * (cohort scheduling: Larus and Parkes, 2002). A request that comes alone waits for nobody.
 */

/** More make several request batches, so that the store works on one while this thread works on the next. */
const largest = 16;

let gathering: Promise<void> | undefined;
let size = 0;

/** Resolves when the caller may begin; callers do so in their order. */
export function joinRequestBatch(): Promise<void> {
  if (gathering === undefined || size === largest) {
    size = 0;
    gathering = nextTurn().then(() => {
      gathering = undefined;
    });
  }
  size++;
  return gathering;
}
