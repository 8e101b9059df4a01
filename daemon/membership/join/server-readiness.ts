import type { Logger } from '../../lib/logger.ts';
import { every, type Periodic } from '../../lib/periodic.ts';
import { inBackground } from '../../lib/uncaught-errors.ts';
import { sendRequest, targetOf } from '../../transport/http/client.ts';
import { liveAgent } from '../../transport/tls/live-agent.ts';
import type { ServerChoice } from './server-choice.ts';

export interface ReadinessOptions {
  readonly choice: ServerChoice;
  /** The URL of this node's own API. */
  readonly own: string;
  /** PEM; with this certificate the server is asked whether it is ready. */
  readonly tls: { readonly ca: string; readonly cert: string; readonly key: string };
  readonly logger?: Logger;
}

const checkEveryMs = 1000;
/** Each further check during which the answer is still due is a miss. */
const answerWithinChecks = 2;
/** Giving up costs the connection, and a server that is slow would then get a handshake from every node. */
const requestTimeoutMs = 10_000;
/** A server that is merely busy misses a check now and then. */
const missesAllowed = 2;

/** Polls `/readyz` of the node's own server, which sends it no status, because no tunnel leads there. */
export class Readiness {
  readonly #options: ReadinessOptions;
  readonly #agent: ReturnType<typeof liveAgent>;
  readonly #timer: Periodic;
  #misses = 0;
  /** The checks since the request in flight was sent. -1 if there is none. */
  #overdue = -1;

  constructor(options: ReadinessOptions) {
    const { choice, own, tls, logger } = options;
    this.#options = options;
    this.#agent = liveAgent(tls);
    this.#timer = every(checkEveryMs, { logger, isAligned: true }, () => {
      // An only server gets every connection, ready or not.
      if (choice.servers.length > 1 && choice.servers.includes(own)) inBackground(logger, this.#check());
    });
  }

  stop(): void {
    void this.#timer.stop();
    this.#agent.destroy();
  }

  async #check(): Promise<void> {
    if (++this.#overdue >= answerWithinChecks) this.#record(undefined);
    if (this.#overdue > 0) return;

    const target = targetOf(new URL(`${this.#options.own}/readyz`));
    const code = await sendRequest({ ...target, agent: this.#agent, timeoutMs: requestTimeoutMs }).then(
      (response) => response.resume().statusCode,
      () => undefined,
    );
    this.#overdue = -1;
    this.#record(code);
  }

  #record(code: number | undefined): void {
    const { choice, own } = this.#options;
    this.#misses = code === 200 ? 0 : this.#misses + 1;
    if (this.#misses > 0 && this.#misses < missesAllowed) return;

    // The last poll stands for the answer to a ping.
    const ping = (answered: () => void): void => {
      if (choice.isReached(own)) answered();
    };
    if (code === 200 || code === 500) choice.learn(own, { status: { isReady: code === 200 }, ping });
    else choice.suspect(own);
  }
}
