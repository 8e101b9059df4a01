import { BoundedCache, cacheBytes } from '../../lib/bounded-cache.ts';

/** By lower-case name. Newer versions of Node.js also take thousands of offsets for zones. */
const formats = new BoundedCache<Intl.DateTimeFormat>(cacheBytes.large);
const formatBytes = 16_384;

function formatIn(timeZone: string): Intl.DateTimeFormat {
  const key = timeZone.toLowerCase();
  let format = formats.get(key);
  if (format === undefined) {
    format = new Intl.DateTimeFormat('en', { timeZone, timeZoneName: 'longOffset' });
    formats.set(key, format, formatBytes);
  }
  return format;
}

/** The database's name for a zone that is given in any case or by an alias; undefined if there is no such zone. */
export function canonicalTimeZone(name: string): string | undefined {
  try {
    return formatIn(name).resolvedOptions().timeZone;
  } catch (error) {
    if (error instanceof RangeError) return undefined;
    throw error;
  }
}

/** Such as `-03:30`. */
function offsetText(timeZone: string, time: number): string {
  return /GMT([+-]\d\d:\d\d)/.exec(formatIn(timeZone).format(time))?.[1] ?? '+00:00';
}

/** How many minutes a zone, by default the host's, is ahead of UTC at `time`. */
export function offsetMinutes(timeZone: string | undefined, time: number): number {
  if (timeZone === undefined) return -Math.round(new Date(time).getTimezoneOffset());
  return -Date.parse(`1970-01-01T00:00${offsetText(timeZone, time)}`) / 60_000;
}

/** RFC 3339 with the zone's offset. */
export function formatTimeIn(timeZone: string, time: number): string {
  const offset = offsetMinutes(timeZone, time);
  const wallClock = new Date(time + offset * 60_000).toISOString().slice(0, 19);
  return wallClock + (offset === 0 ? 'Z' : offsetText(timeZone, time));
}
