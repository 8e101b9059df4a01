import type { Clock } from '../../lib/clock.ts';

export interface BrakeLimits {
  readonly maxPauseMs: number;
  /** A loop is over when a write has stood for this long. */
  readonly settleMs: number;
}

/** Writes of one owner that were undone one after the other. Times are those of `Clock.elapsed`. */
export interface Loop<Notes> {
  readonly notes: Notes;
  readonly since: number;
  setbacks: number;
  nextWriteAt: number;
  endsAt: number;
  reportedAt?: number;
}

const minPauseMs = 100;
/** The pause is this share of the loop's age, so a short trouble is followed by a short wait. */
const pauseShare = 0.1;
const repeatReportMs = 5 * 60_000;

/**
 * Slows the writes of an owner whose work is undone again and again. kube-controller-manager has a rate limit for each controller
 * instead, which slows healthy owners too.
 */
export class Brake<Notes> {
  readonly #clock: Clock;
  readonly #limits: BrakeLimits;
  readonly #loops = new Map<string, Loop<Notes>>();
  #isSweepDue = false;

  constructor(clock: Clock, limits: BrakeLimits) {
    this.#clock = clock;
    this.#limits = limits;
  }

  loopOf(id: string): Loop<Notes> | undefined {
    const loop = this.#loops.get(id);
    return loop !== undefined && loop.endsAt > this.#clock.elapsed() ? loop : undefined;
  }

  /** Counts a write that was undone. A new loop begins with `notes`. */
  setback(id: string, notes: Notes): Loop<Notes> {
    const now = this.#clock.elapsed();
    const loop = this.loopOf(id) ?? { notes, since: now, setbacks: 0, nextWriteAt: now, endsAt: now };
    loop.setbacks++;
    loop.endsAt = now + this.#pauseMs(loop) + this.#limits.settleMs;
    this.#loops.set(id, loop);
    this.#sweepLater();
    return loop;
  }

  end(id: string): void {
    this.#loops.delete(id);
  }

  /** Returns how long the loop's next write must wait. A result of 0 uses up the turn. */
  takeTurn(loop: Loop<Notes>): number {
    const waitMs = this.waitMs(loop);
    if (waitMs === 0) loop.nextWriteAt = this.#clock.elapsed() + this.#pauseMs(loop);
    return waitMs;
  }

  waitMs({ nextWriteAt, endsAt }: Loop<Notes>): number {
    return Math.max(0, Math.ceil(Math.min(nextWriteAt, endsAt) - this.#clock.elapsed()));
  }

  /** True at the first call for a loop, and again before its event can expire. */
  isReportDue(loop: Loop<Notes>): boolean {
    const now = this.#clock.elapsed();
    if (now - (loop.reportedAt ?? Number.NEGATIVE_INFINITY) < repeatReportMs) return false;
    loop.reportedAt = now;
    return true;
  }

  #pauseMs({ since }: Loop<Notes>): number {
    return Math.min(Math.max((this.#clock.elapsed() - since) * pauseShare, minPauseMs), this.#limits.maxPauseMs);
  }

  #sweepLater(): void {
    if (this.#isSweepDue || this.#loops.size === 0) return;
    this.#isSweepDue = true;
    this.#clock.after(2 * this.#limits.settleMs, () => {
      this.#isSweepDue = false;
      for (const id of this.#loops.keys()) if (this.loopOf(id) === undefined) this.#loops.delete(id);
      this.#sweepLater();
    });
  }
}
