import { setTimeout as delay } from 'node:timers/promises';

/** Lines for the user: what is done, and what is waited for. */
export type Progress = AsyncGenerator<{ text: string }>;

export interface Pending {
  readonly name: string;
  readonly reason?: string;
}

const pollIntervalMs = 500;
/** How long anything holds up a rotation that is forced. */
const forcedMs = 30_000;
const maxNamed = 20;

interface WaiterOptions {
  readonly force: boolean;
  readonly signal: AbortSignal;
}

function describe(pending: readonly Pending[]): string {
  const names = pending.map(({ name, reason }) => (reason === undefined ? name : `${name} (${reason})`)).sort();
  return names.slice(0, maxNamed).join(', ') + (names.length > maxNamed ? ` and ${names.length - maxNamed} more` : '');
}

export class Waiter {
  /** The items that `force` has skipped. They are not waited for again. */
  readonly skipped = new Set<string>();
  readonly #options: WaiterOptions;

  constructor(options: WaiterOptions) {
    this.#options = options;
  }

  /** Polls until nothing is pending. `check` runs before each poll, and throws to end the wait. */
  async *wait(poll: () => Promise<readonly Pending[]>, check?: () => Promise<unknown>): Progress {
    const { force, signal } = this.#options;
    const since = performance.now();
    for (let polls = 0, told = ''; ; polls++) {
      await check?.();
      const left = (await poll()).filter(({ name }) => !this.skipped.has(name));
      if (force && performance.now() - since > forcedMs) for (const { name } of left.splice(0)) this.skipped.add(name);
      if (left.length === 0) return;
      // The first poll only starts the work.
      const text = polls === 0 ? '' : `waiting for ${describe(left)}`;
      if (text !== told) yield { text };
      told = text;
      await delay(pollIntervalMs, undefined, { signal });
    }
  }

  async *reportSkipped(advice: string): Progress {
    if (this.skipped.size > 0) yield { text: `went on without ${[...this.skipped].join(', ')}: ${advice}` };
  }
}
