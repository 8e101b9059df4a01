import type { Pod } from '../../apimachinery/types/core-v1.ts';

export const defaultGraceSeconds = 30;
/** A longer timer would fire at once. */
export const maxTimerMs = 2 ** 31 - 1;

/** How long containers of a pod may take to end, in seconds. */
export function graceSecondsOf({ metadata, spec }: Pod): number {
  // Even a forced deletion leaves a moment for the preStop hook.
  return Math.max(
    1,
    metadata?.deletionGracePeriodSeconds ?? spec?.terminationGracePeriodSeconds ?? defaultGraceSeconds,
  );
}

/** The time that containers have to end. It runs from its creation, and can only become shorter. */
export class GracePeriod {
  readonly #listeners = new Set<() => void>();
  #endsAt: number;

  constructor(seconds: number) {
    this.#endsAt = performance.now() + seconds * 1000;
  }

  get leftMs(): number {
    return Math.max(0, this.#endsAt - performance.now());
  }

  /** Leaves at most `seconds` from now. */
  shorten(seconds: number): void {
    if (seconds * 1000 >= this.leftMs) return;
    this.#endsAt = performance.now() + seconds * 1000;
    for (const listener of this.#listeners) listener();
  }

  /** Waits for `task`, and calls `onShortened` whenever the period becomes shorter meanwhile. */
  async during(task: Promise<unknown>, onShortened: () => void): Promise<void> {
    this.#listeners.add(onShortened);
    await task.finally(() => this.#listeners.delete(onShortened));
  }

  /** Waits for `task`, but no longer than the period lasts. */
  async within(task: Promise<unknown>): Promise<void> {
    let timer: NodeJS.Timeout | undefined;
    let setTimer = (): void => {};
    const over = new Promise((resolve) => {
      setTimer = () => {
        clearTimeout(timer);
        timer = setTimeout(resolve, Math.min(this.leftMs, maxTimerMs));
      };
    });
    setTimer();
    await this.during(Promise.race([task, over]), setTimer).finally(() => clearTimeout(timer));
  }
}
