import crypto from 'node:crypto';
import { syncBuiltinESMExports } from 'node:module';
import timers from 'node:timers/promises';
import { Clock } from '../clock.ts';
import type { Random } from '../random.ts';

const realTurn = timers.setImmediate;
const epochMs = Date.parse('2026-01-01T00:00:00Z');
/** More timers than this at one instant are a busy loop. */
const maxStepsPerInstant = 100_000;

/** As much of Node's Timeout as the product uses. */
class Timer {
  isCancelled = false;
  ref = (): this => this;
  unref = (): this => this;
}

/**
 * Replaces the process's clocks, timers and random numbers until `restore`. The API server takes no injected clock, and names and
 * UIDs come from `node:crypto`, so nothing less makes a seed repeat its run.
 */
export class VirtualTime {
  /** How far the wall clock has been set from its course. Timers and `performance.now` ignore it. */
  wallOffsetMs = 0;
  readonly #clock = new Clock();
  readonly #undo: (() => void)[] = [];

  constructor(random: Random) {
    this.#replaceClocks();
    this.#replaceTimers();
    this.#replaceRandomness(random);
  }

  /** Fires one timer at a time, and lets all that it resolves run before the next, until `work` settles. */
  async run(work: Promise<unknown>): Promise<void> {
    let isOver = false;
    void Promise.allSettled([work]).then(() => {
      isOver = true;
    });
    let steps = 0;
    for (await realTurn(); !isOver; await realTurn()) {
      const before = this.#clock.now;
      this.#clock.runUntil(before + 60_000, () => true);
      steps = this.#clock.now === before ? steps + 1 : 0;
      if (steps > maxStepsPerInstant) throw new Error('a busy loop keeps time from passing');
    }
    await work;
  }

  restore(): void {
    for (const undo of this.#undo) undo();
    syncBuiltinESMExports();
  }

  /** Sets properties of `target` until `restore`. */
  replace(target: object, properties: Record<string, unknown>): void {
    const old = Object.fromEntries(Object.keys(properties).map((name) => [name, Reflect.get(target, name)]));
    this.#undo.push(() => Object.assign(target, old));
    Object.assign(target, properties);
    syncBuiltinESMExports();
  }

  #replaceClocks(): void {
    const now = (): number => Math.floor(epochMs + this.#clock.now + this.wallOffsetMs);
    this.replace(Date, { now });
    this.replace(globalThis, {
      Date: new Proxy(Date, { construct: (date, args) => Reflect.construct(date, args.length > 0 ? args : [now()]) }),
    });
    this.replace(performance, {
      now: () => this.#clock.now,
      eventLoopUtilization: () => ({ idle: 1, active: 0, utilization: 0 }),
    });
  }

  #replaceTimers(): void {
    type Callback = (...args: unknown[]) => void;
    const start = (ms: number, callback: () => void, repeats = false, timer = new Timer()): Timer => {
      this.#clock.after(ms, () => {
        if (timer.isCancelled) return;
        if (repeats) start(ms, callback, true, timer);
        callback();
      });
      return timer;
    };
    const cancel = (timer?: Timer): void => {
      if (timer) timer.isCancelled = true;
    };
    const whole = (ms: number): number => Math.max(1, Math.ceil(ms || 0));
    this.replace(globalThis, {
      setTimeout: (callback: Callback, ms: number, ...args: unknown[]) => start(whole(ms), () => callback(...args)),
      setInterval: (callback: Callback, ms: number) => start(whole(ms), callback, true),
      setImmediate: (callback: Callback, ...args: unknown[]) => start(0, () => callback(...args)),
      clearTimeout: cancel,
      clearInterval: cancel,
      clearImmediate: cancel,
    });
    this.replace(timers, {
      async setTimeout(ms: number, value: unknown, { signal }: { signal?: AbortSignal } = {}) {
        await sleep(ms, signal);
        signal?.throwIfAborted();
        return value;
      },
    });
  }

  #replaceRandomness(random: Random): void {
    const randomBytes = (length: number): Buffer => Buffer.from(Array.from({ length }, () => random.below(256)));
    const randomUUID = (): string =>
      randomBytes(16)
        .toString('hex')
        .replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-');
    this.replace(crypto, { randomBytes, randomUUID, randomInt: (bound: number) => random.below(bound) });
    this.replace(Math, { random: () => random.below(2 ** 32) / 2 ** 32 });
    // Whether the watch cache decodes an object again must not depend on V8's collector.
    this.replace(globalThis, { WeakRef: StrongRef });
  }
}

class StrongRef<T> {
  readonly deref: () => T;
  constructor(value: T) {
    this.deref = () => value;
  }
}

/** Resolves after `ms`, or when `signal` aborts. */
export function sleep(ms: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const done = (): void => {
      signal?.removeEventListener('abort', done);
      resolve();
    };
    if (signal?.aborted) return resolve();
    signal?.addEventListener('abort', done);
    setTimeout(done, ms);
  });
}
