import type { Clock } from '../lib/clock.ts';
import type { UpgradeBlockedError } from './blocked-upgrade.ts';

/** The history of one HelmChart's present inputs under this leader. */
export class Attempts {
  /** How often helm has failed. */
  failures = 0;
  /** The error of helm's last run, whatever its inputs were. Undefined if that run succeeded, or under a new leader. */
  lastError: string | undefined;
  /** Why the last attempt did not start, if it would have deleted claims. */
  blocked: UpgradeBlockedError | undefined;
  /** helm has failed for what only server-side apply refuses. */
  needsClientSide = false;
  readonly #clock: Clock;
  #inputs: string | undefined;
  #seenAt = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Notes the inputs as just read, and returns for how many milliseconds they have been the same. */
  observe(inputs: string): number {
    if (inputs !== this.#inputs) {
      this.#inputs = inputs;
      this.#seenAt = this.#clock.elapsed();
      this.failures = 0;
      this.needsClientSide = false;
      this.blocked = undefined;
    }
    return this.#clock.elapsed() - this.#seenAt;
  }
}
