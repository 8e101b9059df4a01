import { type Clock, systemClock } from '../lib/clock.ts';
import type { Fault } from './fault.ts';

const maxFailures = 3;
const keptCalls = 5;
const crashWindowMs = 300_000;

/** Tells a version of a plug-in that keeps failing from one that has failed once. It outlives the version's processes. */
export class FailureHistory {
  readonly #clock: Clock;
  /** The last calls of each hook, the newest last; undefined for a success. */
  readonly #calls = new Map<string, (Fault | undefined)[]>();
  #crashes: readonly { readonly at: number; readonly fault: Fault }[] = [];

  constructor(clock: Clock = systemClock) {
    this.#clock = clock;
  }

  called(hook: string, fault: Fault | undefined): void {
    const calls = this.#calls.get(hook) ?? [];
    if (calls.push(fault) > keptCalls) calls.shift();
    this.#calls.set(hook, calls);
  }

  /** The answer of a call that was counted as a success could not be used. */
  answeredBadly(hook: string, fault: Fault): void {
    const calls = this.#calls.get(hook) ?? [];
    const index = calls.lastIndexOf(undefined);
    if (index >= 0) calls[index] = fault;
  }

  crashed(fault: Fault): void {
    this.#crashes = [{ at: this.#clock.elapsed(), fault }, ...this.#crashes].slice(0, maxFailures);
  }

  /** The latest fault, if the process or one of the hooks keeps failing. */
  get lastingFault(): Fault | undefined {
    const crashes = this.#crashes.filter(({ at }) => this.#clock.elapsed() - at < crashWindowMs);
    if (crashes.length === maxFailures) return crashes[0]!.fault;
    return [...this.#calls.values()]
      .map((calls) => calls.filter((fault) => fault !== undefined))
      .find((faults) => faults.length >= maxFailures)
      ?.at(-1);
  }
}
