const longLagMs = 500;
const windowMs = 60_000;
/** A start, or the collection of a large heap, causes fewer. */
const lagsInWindow = 20;

/** Tells a thread that is late all the time from one that stalls now and then. Times are monotonic. */
export class Overload {
  #longLagsAt: readonly number[] = [];

  record(lagMs: number, now: number): void {
    if (lagMs > longLagMs) this.#longLagsAt = [...this.#longLagsAt, now].slice(-lagsInWindow);
  }

  warning(now: number): string | undefined {
    if (this.#longLagsAt.length < lagsInWindow || now - this.#longLagsAt[0]! > windowMs) return undefined;
    return `warning: balsad's main thread is overloaded, and requests often wait over ${longLagMs} ms: its metric balsa_event_loop_stalls_total names the work`;
  }
}

export const mainThreadOverload = new Overload();
