import { setTimeout as delay } from 'node:timers/promises';

type NotYet = undefined | null | false | '' | 0;

/** A truthy result ends the wait. An empty output, a count of 0 and a failed `exec` of a pattern mean "not yet". */
type Check<T> = () => T | NotYet | Promise<T | NotYet>;

/** Set where everything is slow, as under emulation. */
export const slowness = Number(process.env['BALSA_LAB_SLOWNESS'] ?? 1);

/** The default pause grows with the wait: a check that starts kubectl five times a second takes half a core from what it waits for. */
const pauseAfter = (waitedMs: number): number => Math.min(Math.max(waitedMs / 5, 200), 1000);

/** On a busy machine a check that starts a program takes long, and repeating it soon would slow all the rest. Short pauses are meant. */
const givingWay = (pauseMs: number, checkMs: number): number =>
  pauseMs < 200 ? pauseMs : Math.max(pauseMs, Math.min(2 * checkMs, 2000));

/** Polls until `check` is truthy. A check that throws is tried again; the timeout's error quotes the last one. */
export async function eventually<T>(
  what: string,
  check: Check<T>,
  timeoutMs = 60_000,
  intervalMs?: number,
): Promise<T> {
  const start = Date.now();
  const end = start + timeoutMs * slowness;
  let last: unknown;
  do {
    const began = Date.now();
    try {
      const value = await check();
      if (value) return value;
    } catch (error) {
      last = error;
    }
    await delay(givingWay(intervalMs ?? pauseAfter(Date.now() - start), Date.now() - began));
  } while (Date.now() < end);
  throw new Error(`not within ${timeoutMs * slowness} ms: ${what}${last instanceof Error ? `\n${last.message}` : ''}`);
}

/** Returns `eventually` with another timeout and interval, for all the waits of a file. */
export const eventuallyWithin =
  (timeoutMs: number, intervalMs?: number) =>
  <T>(what: string, check: Check<T>): Promise<T> =>
    eventually(what, check, timeoutMs, intervalMs);

/** `eventually` for checks that are cheap enough to repeat every 10 ms. */
export const soon = eventuallyWithin(60_000, 10);

/** Repeats `attempt` until it does not throw, and returns its result, even an empty one. */
export async function eventuallySucceeds<T>(
  what: string,
  attempt: () => T | Promise<T>,
  timeoutMs?: number,
  intervalMs?: number,
): Promise<T> {
  return (await eventually(what, async () => ({ result: await attempt() }), timeoutMs, intervalMs)).result;
}

/** Polls until `check` is truthy. A check that throws fails the wait; the only timeout is the test's own. */
export async function until<T>(check: Check<T>, intervalMs = 10): Promise<T> {
  for (;;) {
    const value = await check();
    if (value) return value;
    await delay(intervalMs);
  }
}

/**
 * Repeats `ask`, without a pause, until its answer is wanted or the time is up. Returns the last answer either way,
 * so that the test's assertion shows the difference.
 */
export async function lastAnswer<T>(
  ask: () => Promise<T>,
  isWanted: (answer: T) => boolean,
  timeoutMs = 60_000,
): Promise<T> {
  const end = Date.now() + timeoutMs;
  for (;;) {
    const answer = await ask();
    if (isWanted(answer) || Date.now() > end) return answer;
  }
}

/** Asserts that the text matches, now or within a minute: for events, metrics and logs, which follow what they are about. */
export async function eventuallyMatches(
  t: { match(found: string, wanted: RegExp): unknown },
  read: () => string | Promise<string>,
  wanted: RegExp,
): Promise<void> {
  const text = await eventuallySucceeds(String(wanted), async () => {
    const found = await read();
    if (!wanted.test(found)) throw new Error(found);
    return found;
  });
  t.match(text, wanted);
}
