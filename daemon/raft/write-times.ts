/** In election timeouts: a write that takes longer is slow. */
const slowWrite = 0.5;
/** In election timeouts: a disk whose writes have all been slow for this long is slow or hung, not just busy. */
const slowPeriod = 5;

/** Judges this member's disk by how long its writes to the log take. */
export class WriteTimes {
  readonly #electionTimeout: number;
  #beganAt: number | undefined;
  /** The total time of the slow writes since the last fast one. */
  #slowMs = 0;

  constructor(electionTimeout: number) {
    this.#electionTimeout = electionTimeout;
  }

  began(now: number): void {
    this.#beganAt = now;
  }

  ended(now: number): void {
    const ms = this.#slowMsInFlight(now);
    // One stall that is over, as after a pause of the whole machine, must not be enough.
    this.#slowMs = ms === 0 ? 0 : this.#slowMs + Math.min(ms, (slowPeriod / 2) * this.#electionTimeout);
    this.#beganAt = undefined;
  }

  /** Halfway to failing: this member would be no better a leader than one that gives up for its disk. */
  isSuspect(now: number): boolean {
    return this.#slowMs + this.#slowMsInFlight(now) > (slowPeriod / 2) * this.#electionTimeout;
  }

  isFailing(now: number): boolean {
    return this.#slowMs + this.#slowMsInFlight(now) > slowPeriod * this.#electionTimeout;
  }

  #slowMsInFlight(now: number): number {
    const ms = now - (this.#beganAt ?? now);
    return ms > slowWrite * this.#electionTimeout ? ms : 0;
  }
}
