import type { Clock } from '../lib/clock.ts';

/** The history of one HelmChart's present inputs under this leader. */
export class Attempts {
  /** How often helm has failed. */
  failures = 0;
  readonly #clock: Clock;
  #inputs: string | undefined;
  #seenAt = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Notes the inputs as just read, and returns for how many milliseconds they have been the same. */
  observe(inputs: string): number {
    if (inputs !== this.#inputs) [this.#inputs, this.#seenAt, this.failures] = [inputs, this.#clock.elapsed(), 0];
    return this.#clock.elapsed() - this.#seenAt;
  }
}
