import type { Logger } from '../../lib/logger.ts';
import { every, type Periodic } from '../../lib/periodic.ts';
import { inBackground } from '../../lib/uncaught-errors.ts';
import { sendRequest, targetOf } from '../../transport/http/client.ts';
import { liveAgent } from '../../transport/tls/live-agent.ts';
import type { ServerChoice } from './server-choice.ts';

export interface ReadinessOptions {
  readonly choice: ServerChoice;
  /** PEM; with this certificate servers are asked whether they are ready. */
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

/** compat(0.2.0): Polls `/readyz` of the servers that send no status: those of earlier releases, and the node's own. */
export class Readiness {
  readonly #misses = new Map<string, number>();
  /** For each server with a request in flight, the checks since it was sent. */
  readonly #overdue = new Map<string, number>();
  readonly #choice: ServerChoice;
  readonly #agent: ReturnType<typeof liveAgent>;
  readonly #timer: Periodic;

  constructor({ choice, tls, logger }: ReadinessOptions) {
    this.#choice = choice;
    this.#agent = liveAgent(tls);
    this.#timer = every(checkEveryMs, { logger, isAligned: true }, () => {
      // An only server gets every connection, ready or not.
      if (choice.servers.length < 2) return;
      for (const server of choice.servers) if (choice.polled.has(server)) inBackground(logger, this.#check(server));
    });
  }

  stop(): void {
    void this.#timer.stop();
    this.#agent.destroy();
  }

  async #check(server: string): Promise<void> {
    const checks = (this.#overdue.get(server) ?? -1) + 1;
    this.#overdue.set(server, checks);
    if (checks >= answerWithinChecks) this.#record(server, undefined);
    if (checks > 0) return;
    const target = targetOf(new URL(`${server}/readyz`));
    const code = await sendRequest({ ...target, agent: this.#agent, timeoutMs: requestTimeoutMs }).then(
      (response) => response.resume().statusCode,
      () => undefined,
    );
    this.#overdue.delete(server);
    this.#record(server, code);
  }

  #record(server: string, code: number | undefined): void {
    const misses = code === 200 ? 0 : (this.#misses.get(server) ?? 0) + 1;
    this.#misses.set(server, misses);
    if (!this.#choice.polled.has(server) || (misses > 0 && misses < missesAllowed)) return;
    if (code === 200 || code === 500) assumeReadiness(this.#choice, server, code === 200);
    else this.#choice.suspect(server);
  }
}

/** For a polled server. The last poll stands for the answer to a ping. */
export function assumeReadiness(choice: ServerChoice, server: string, isReady: boolean): void {
  const ping = (answered: () => void): void => {
    if (choice.isReached(server)) answered();
  };
  choice.learn(server, { status: { isReady }, ping });
}
