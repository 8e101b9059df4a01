/** How far the clock may run ahead of the time that has passed, or behind it, before it counts as set. */
const setByMs = 10_000;
const tickMs = 2000;
const retryMs = 10_000;

/**
 * Calls `look` every so often, sooner again when that yields false, and soon after this host's clock was set or the host has slept:
 * certificates and tokens that were good for long may have expired meanwhile, or not be valid yet. `everyMs` Infinity: only then.
 */
export function startPeriodicCheck(everyMs: number, look: () => Promise<boolean>): { stop(): Promise<void> } {
  const clockAhead = (): number => Date.now() - performance.now();
  let known = clockAhead();
  let dueAt = performance.now() + everyMs;
  let looking: Promise<void> | undefined;
  const lookNow = async (): Promise<void> => {
    known = clockAhead();
    const isWell = await look();
    dueAt = performance.now() + (isWell ? everyMs : Math.min(everyMs, retryMs));
    looking = undefined;
  };
  const timer = setInterval(
    () => {
      const wasSet = Math.abs(clockAhead() - known) > setByMs;
      if (wasSet || performance.now() >= dueAt) looking ??= lookNow();
    },
    Math.min(everyMs, tickMs),
  );
  timer.unref();
  return {
    async stop() {
      clearInterval(timer);
      await looking;
    },
  };
}
