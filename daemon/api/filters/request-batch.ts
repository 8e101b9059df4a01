import { afterMicrotasks } from '../../lib/after-microtasks.ts';
import { backgroundWork } from '../../lib/background-work.ts';

/**
 * The code of one write is larger than a processor's caches: a request that runs through it alone finds nothing where the one before left it.
 * So requests that arrive in one turn of the event loop begin together at its end. Each `await` then lets the next one take the same step
 * (cohort scheduling: Larus and Parkes, 2002). A request that comes alone waits for nobody.
 */

/** More make several request batches, so that the store works on one while this thread works on the next. */
const largest = 16;
/** How many begin in a turn while controllers are busy too. A get waits for a turn, so turns must stay short. */
const perBusyTurn = 8;
/** After this a request begins anyway: a backlog belongs in the queues of priority and fairness. */
const maxWaitMs = 100;

interface Waiting {
  readonly since: number;
  readonly begin: () => void;
}

const waiting: Waiting[] = [];

/** Resolves when the caller may begin; callers do so in their order. */
export function joinRequestBatch(): Promise<void> {
  if (waiting.length === 0) setImmediate(beginTurn);
  return new Promise((begin) => waiting.push({ since: performance.now(), begin }));
}

function beginTurn(): void {
  const now = performance.now();
  const overdue = waiting.findLastIndex(({ since }) => now - since >= maxWaitMs) + 1;
  const due = waiting.splice(0, backgroundWork.isRunning ? Math.max(perBusyTurn, overdue) : waiting.length);
  if (waiting.length > 0) setImmediate(beginTurn);
  beginBatches(due);
}

function beginBatches(due: Waiting[]): void {
  for (const { begin } of due.splice(0, largest)) begin();
  // Twice, so that this batch's writes and responses are flushed first.
  if (due.length > 0) afterMicrotasks(() => afterMicrotasks(() => beginBatches(due)));
}
