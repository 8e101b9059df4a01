import type { ServerStatus } from '../../transport/tunnel/server-status.ts';

export interface StatusSource {
  /** The status at this moment. */
  read(): ServerStatus;
  /** Resolves when the caches have all that the store had at the call. */
  catchUp(): Promise<unknown>;
}

/** A server that is merely busy fails a check now and then. */
const missesAllowed = 2;
const checksBetweenCatchUps = 5;
const checksToCatchUp = 3;

/** Works out what a server tells the agents. `check` is to be called each second. */
export class StatusMonitor {
  readonly #source: StatusSource;
  #misses = missesAllowed;
  #checks = 0;
  /** The check at which the first `catchUp` began that has not succeeded. */
  #behindSince: number | undefined;
  #isCatchingUp = false;

  constructor(source: StatusSource) {
    this.#source = source;
  }

  check(): ServerStatus {
    const status = this.#source.read();
    this.#misses = status.isReady ? 0 : this.#misses + 1;
    this.#checks++;
    const isLagging = !status.isLeader && this.#checks - (this.#behindSince ?? this.#checks) >= checksToCatchUp;
    if (status.isLeader) this.#behindSince = undefined;
    else if (this.#checks % checksBetweenCatchUps === 0 && !this.#isCatchingUp) void this.#catchUp();
    const nodes = 2 ** Math.ceil(Math.log2(status.nodes || 1));
    return { ...status, isReady: this.#misses < missesAllowed, isLagging, nodes };
  }

  async #catchUp(): Promise<void> {
    this.#behindSince ??= this.#checks;
    this.#isCatchingUp = true;
    try {
      await this.#source.catchUp();
      this.#behindSince = undefined;
    } catch {
      // The server counts as lagging until a later attempt succeeds.
    } finally {
      this.#isCatchingUp = false;
    }
  }
}
