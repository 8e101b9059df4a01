import type { ApiClient } from '../../../../daemon/client/api-client.ts';
import type { Random } from '../random.ts';
import { sleep } from './virtual-time.ts';

export type WriteOutcome = 'answered' | 'failed' | 'unanswered';

/** Which faults a run has, and how often. Each seed leaves some out, because one fault can hide the effect of another. */
export class Faults {
  isActive = false;
  readonly maxLagMs: number;
  /** For each watch event, write or user action. */
  readonly rates: Readonly<Record<'lag' | 'relist' | 'failed' | 'unanswered' | 'leaderChange' | 'clockJump', number>>;
  readonly #random: Random;

  constructor(random: Random) {
    this.#random = random;
    this.maxLagMs = random.pick([100, 1000, 4000, 15_000]);
    this.rates = {
      lag: random.pick([0.05, 0.2, 0.6]),
      relist: random.pick([0, 0.02]),
      failed: random.pick([0, 0.02, 0.1]),
      unanswered: random.pick([0, 0.02, 0.1]),
      leaderChange: random.pick([0, 0.003, 0.01]),
      clockJump: random.pick([0, 0.05]),
    };
  }

  strikes(fault: keyof Faults['rates']): boolean {
    return this.isActive && this.#random.chance(this.rates[fault]);
  }

  /** The time that a request waits for its turn, or a write for its commit or its answer: this orders concurrent workers. */
  latency(): Promise<void> {
    return sleep(this.#random.between(1, 5));
  }

  /** The time that a program takes before its first request. */
  programStart(signal: AbortSignal): Promise<void> {
    return sleep(this.#random.below(this.#random.pick([50, 3000])), signal);
  }

  writeOutcome(): WriteOutcome {
    if (this.strikes('failed')) return 'failed';
    return this.strikes('unanswered') ? 'unanswered' : 'answered';
  }

  /** Makes each watch of `client` lag by itself, at most `maxLagMs` behind the store, and sometimes expire. */
  lagWatches(client: ApiClient, writtenAt: (revision: number) => number): ApiClient {
    const watch = client.watch.bind(client);
    const strikes = this.strikes.bind(this);
    const drawLagMs = (): number => this.#random.below(this.maxLagMs);
    client.watch = async function* (resource, options) {
      for await (const event of watch(resource, options)) {
        if (event.type !== 'BOOKMARK' && event.type !== 'ERROR') {
          const ageMs = performance.now() - writtenAt(Number(event.object.metadata?.resourceVersion));
          if (strikes('lag')) await sleep(drawLagMs() - ageMs, options?.signal);
          if (strikes('relist')) return yield { type: 'ERROR', object: { code: 410, reason: 'Expired' } };
        }
        yield event;
      }
    };
    return client;
  }
}
