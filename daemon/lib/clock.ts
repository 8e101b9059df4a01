/** Time as the parts see it, so that tests can turn it by hand. */
export interface Clock {
  /** Milliseconds since the epoch. Whoever sets the host's clock makes it jump. */
  now(): number;
  /** Milliseconds since some moment: what durations are measured by, as it never jumps. */
  elapsed(): number;
  /** Calls back once after `ms`; the returned function cancels. A pending timer does not keep the process alive. */
  after(ms: number, callback: () => void): () => void;
}

export const systemClock: Clock = {
  now: () => Date.now(),
  elapsed: () => performance.now(),
  after(ms, callback) {
    // Node fires at once what is later than 2^31-1 ms.
    const timer = setTimeout(callback, Math.min(ms, 2 ** 31 - 1));
    timer.unref();
    return () => clearTimeout(timer);
  },
};
