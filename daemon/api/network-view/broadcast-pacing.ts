/**
 * The pause that one write to a node's connection costs. It allows a thousand writes a second, which
 * take about a tenth of a core.
 */
const msPerWrite = 1;
/**
 * Idle time is saved up as credit, to at most this much, and is subtracted from later pauses. A few changes in a row
 * can then be sent without a pause.
 */
const maxCreditMs = 1000;
/** A change may wait out one pause and one broadcast on a saturated thread, and is to arrive within three seconds. */
const maxPauseMs = 600;
/** A broadcast with more changed objects than this counts as part of a burst, such as a rollout. */
const maxLoneObjects = 4;

interface ChangedView {
  readonly watchers: number;
  readonly pendingObjects: number;
}

/**
 * Computes the pauses between broadcasts of network view changes to the nodes. Each broadcast costs one write to every
 * node, however few changes it carries, so it is cheaper to let changes accumulate.
 */
export class BroadcastPacing {
  /**
   * The time at which the pauses owed for the small broadcasts so far have elapsed. A time in the past
   * means that there is credit.
   */
  #paidAt = Number.NEGATIVE_INFINITY;

  /** Returns the least time from a broadcast that begins `now` to the next. */
  pauseMsFor(views: Iterable<ChangedView>, connections: number, now: number): number {
    let objects = 0;
    let watchers = 0;
    for (const view of views) {
      objects += view.pendingObjects;
      watchers += view.watchers;
    }
    // A burst always gets the full pause and uses up no credit, so that the first small changes after the burst are sent at once.
    if (objects > maxLoneObjects) return Math.min(connections * msPerWrite, maxPauseMs);
    const costMs = Math.min(watchers, connections) * msPerWrite;
    this.#paidAt = Math.min(Math.max(this.#paidAt, now - maxCreditMs) + costMs, now + maxPauseMs);
    return Math.max(0, this.#paidAt - now);
  }
}
