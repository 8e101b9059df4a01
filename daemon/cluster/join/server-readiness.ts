import type { Logger } from '../../lib/logger.ts';
import { every, type Periodic } from '../../lib/periodic.ts';
import { inBackground } from '../../lib/uncaught-errors.ts';
import { sendRequest, targetOf } from '../../transport/http/client.ts';
import { liveAgent } from '../../transport/tls/live-agent.ts';

export interface ReadinessOptions {
  readonly logger?: Logger;
  /** Such as `https://10.0.0.1:6443`, read each time, as servers come and go. */
  readonly servers: readonly string[];
  /** PEM; with this certificate servers are asked whether they are ready. */
  readonly tls: { readonly ca: string; readonly cert: string; readonly key: string };
  /** Called at each check for a server that answers that it is not ready, while another is. */
  readonly onUnready?: ((server: string) => void) | undefined;
}

const checkEveryMs = 1000;
/** Each further check during which the answer is still due is a miss. */
const answerWithinChecks = 2;
/** Giving up costs the connection, and a server that is slow would then get a handshake from every node. */
const requestTimeoutMs = 10_000;
/** A server that is merely busy misses a check now and then. */
const missesAllowed = 2;

/** Which servers say that they are ready; those not asked yet count as ready. */
export class Readiness {
  readonly #misses = new Map<string, number>();
  /** For each server with a request in flight, the checks since it was sent. */
  readonly #overdue = new Map<string, number>();
  readonly #options: ReadinessOptions;
  readonly #onLost: (server: string) => void;
  readonly #agent: ReturnType<typeof liveAgent>;
  readonly #timer: Periodic;

  constructor(options: ReadinessOptions, onLost: (server: string) => void) {
    this.#options = options;
    this.#onLost = onLost;
    this.#agent = liveAgent(options.tls);
    this.#timer = every(checkEveryMs, { logger: options.logger, isAligned: true }, () => {
      // An only server gets every connection, ready or not.
      if (options.servers.length < 2) return;
      for (const server of options.servers) inBackground(options.logger, this.#check(server));
    });
  }

  isReady(server: string): boolean {
    return (this.#misses.get(server) ?? 0) < missesAllowed;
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
    // Where no other is ready, as without any quorum, its connections stay: it still serves watches and cached reads.
    if (misses < missesAllowed || !this.#options.servers.some((one) => this.isReady(one))) return;
    this.#onLost(server);
    if (code === 500) this.#options.onUnready?.(server);
  }
}
