import { endsWithin } from '../bounded-wait.ts';
import type { Logger } from '../logger.ts';
import type { Report, Stoppable } from './component.ts';
import type { HealthCheck } from './owner.ts';

const isStoppable = (value: unknown): value is Stoppable =>
  typeof (value as Partial<Stoppable> | undefined)?.stop === 'function';

/** One life of a component: a start, and the stop that undoes as much as the start has done. */
export class ComponentInstance {
  readonly checks = new Set<HealthCheck>();
  readonly #logger: Logger;
  readonly #abort = new AbortController();
  readonly #stops: (() => unknown)[] = [];
  #starting: Promise<unknown> = Promise.resolve();
  #stopping: Promise<void> | undefined;
  #abortedAt = 0;
  #endStop = (): void => {};

  constructor(logger: Logger) {
    this.#logger = logger;
  }

  get signal(): AbortSignal {
    return this.#abort.signal;
  }

  readonly onStop = (stop: () => unknown): void => void this.#stops.push(stop);

  /** Returns the first answer of the checks that the component's code has added. */
  ask(question: keyof HealthCheck): Report {
    for (const check of this.checks) {
      const answer = check[question]?.();
      if (answer !== undefined) return answer;
    }
    return undefined;
  }

  start(start: () => unknown): Promise<unknown> {
    this.#starting = (async () => {
      const value = await start();
      if (isStoppable(value)) this.onStop(() => value.stop());
      return value;
    })();
    return this.#starting;
  }

  abort(): void {
    if (this.signal.aborted) return;
    this.#abortedAt = performance.now();
    this.#abort.abort(new Error('the component is stopping'));
  }

  /** Never rejects. A start that is still in flight `timeoutMs` after the abort is left behind, and undone whenever it ends. */
  stop(timeoutMs: number): Promise<void> {
    this.abort();
    this.#stopping ??= new Promise((resolve) => {
      this.#endStop = resolve;
      void this.#stop(this.#abortedAt + timeoutMs - performance.now()).then(resolve);
    });
    return this.#stopping;
  }

  /** Resolves a `stop` that hangs. The steps behind the one that hangs run all the same. */
  abandon(): void {
    this.#logger.error('the component does not stop, and is left behind');
    void this.#runStops();
    this.#endStop();
  }

  async #stop(timeoutMs: number): Promise<void> {
    // The manager reports a start that fails.
    const ended = Promise.allSettled([this.#starting]);
    const hasEnded = await endsWithin(Math.max(timeoutMs, 1), ended);
    await this.#runStops();
    if (hasEnded) return;
    this.#logger.warn('the component is still starting; it will be stopped when it has started');
    void ended.then(() => this.#runStops());
  }

  async #runStops(): Promise<void> {
    for (let stop = this.#stops.pop(); stop !== undefined; stop = this.#stops.pop())
      try {
        await stop();
      } catch (err) {
        this.#logger.error({ err }, 'the component did not stop cleanly');
      }
  }
}
