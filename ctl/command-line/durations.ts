import { parseNanos } from '../../daemon/apimachinery/duration.ts';
import { UsageError } from './usage-error.ts';

const second = 1_000_000_000n;

/** The whole seconds of a flag's value such as `90s`, `1h30m` or `7d`. Throws an error that names the flag. */
export function flagSeconds(flag: string, text: string): number {
  const nanos = parseNanos(text, { allowsDays: true }) ?? 0n;
  if (nanos <= 0n || nanos % second !== 0n)
    throw new UsageError(`${flag} ${text}: expected a duration such as 30m, 24h or 7d`);
  return Number(nanos / second);
}
