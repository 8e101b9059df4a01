import { setTimeout as delay } from 'node:timers/promises';
import type { Logger } from '../../lib/logger.ts';
import { workFor } from '../../lib/thread-turns.ts';
import { nextTurn } from '../../lib/time-slices.ts';
import { inBackground } from '../../lib/uncaught-errors.ts';
import type { BroadcastPacing } from './broadcast-pacing.ts';

/** A view with changes that are not in its log yet. */
export interface Publishable {
  readonly watchers: number;
  /** How many objects have such changes. */
  readonly pendingObjects: number;
  /** Never rejects. */
  logPending(): Promise<void>;
}

const connectionsPerTurn = 256;
/** The target duration of one broadcast. If event-loop turns are slow, each turn serves more connections. */
const maxBroadcastMs = 500;

/** Sends the batches of all views in joint broadcasts. The watches on one connection get theirs in one write, which is most of the cost. */
export class Publisher {
  readonly #pacing: BroadcastPacing | undefined;
  readonly #logger: Logger;
  readonly #byConnection = new Map<object, Set<() => void>>();
  readonly #changed = new Set<Publishable>();
  #isRunning = false;

  /** Without `pacing`, broadcasts follow each other without a pause. */
  constructor(logger: Logger, pacing?: BroadcastPacing) {
    this.#pacing = pacing;
    this.#logger = logger;
  }

  /** Calls `send` in each broadcast. Returns the function that ends the calls. */
  subscribe(connection: object, send: () => void): () => void {
    const senders = this.#byConnection.getOrInsertComputed(connection, () => new Set());
    senders.add(send);
    return () => {
      if (senders.delete(send) && senders.size === 0) this.#byConnection.delete(connection);
    };
  }

  /** Puts the view into the next broadcast. */
  request(view: Publishable): void {
    this.#changed.add(view);
    if (this.#isRunning) return;
    this.#isRunning = true;
    inBackground(this.#logger, this.#run());
  }

  async #run(): Promise<void> {
    try {
      while (this.#changed.size > 0) {
        await nextTurn();
        const pauseMs = this.#pacing?.pauseMsFor(this.#changed, this.#byConnection.size, performance.now()) ?? 0;
        await Promise.all([this.#round(), pauseMs > 0 && delay(pauseMs, undefined, { ref: false })]);
      }
    } finally {
      this.#isRunning = false;
    }
  }

  async #round(): Promise<void> {
    const views = [...this.#changed];
    this.#changed.clear();
    await Promise.all(views.map((view) => view.logPending()));
    const beganAt = performance.now();
    let due = connectionsPerTurn;
    let count = 0;
    for (const senders of this.#byConnection.values()) {
      workFor('network view');
      for (const send of senders) send();
      if (++count < due) continue;
      await nextTurn();
      const onSchedule = (this.#byConnection.size * (performance.now() - beganAt)) / maxBroadcastMs;
      due = Math.max(count + connectionsPerTurn, onSchedule);
    }
  }
}
