import { UsageError } from './usage-error.ts';

const unitSeconds: Readonly<Record<string, number>> = { s: 1, m: 60, h: 3600, d: 86_400 };

/** `90s`, `24h`, `1h30m`: seconds. Throws an Error that names the flag. */
export function parseDuration(flag: string, text: string): number {
  const parts = [...text.matchAll(/(\d+)([smhd])/g)];
  const seconds = parts.reduce((sum, [, count, unit]) => sum + Number(count) * (unitSeconds[unit ?? ''] ?? 0), 0);
  if (parts.map(([part]) => part).join('') !== text || seconds === 0)
    throw new UsageError(`${flag} ${text}: expected a duration such as 30m, 24h or 7d`);
  return seconds;
}
