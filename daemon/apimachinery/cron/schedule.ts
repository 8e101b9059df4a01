import { offsetMinutes } from './time-zone.ts';

/** Times are milliseconds since the epoch. `@every` counts its intervals from `origin`. */
export interface Schedule {
  /** The first time after `after`; undefined if there is none. */
  next(after: number, origin: number): number | undefined;
  /** The last time not after `until`; undefined if there is none. */
  latest(until: number, origin: number): number | undefined;
}

export interface CronField {
  readonly values: ReadonlySet<number>;
  /** Written with `*` or `?`, and without a step above 1. */
  readonly isWildcard: boolean;
}

export type CronFields = Readonly<Record<'minute' | 'hour' | 'day' | 'month' | 'weekday', CronField>>;

const minuteMs = 60_000;
const dayMinutes = 24 * 60;
/** The longest gap of any schedule: eight years between two leap days. */
const horizonMinutes = 8 * 366 * dayMinutes;
/** No zone changes its offset and back within this time. */
const longestStepMinutes = 7 * dayMinutes;

export function intervalSchedule(periodMs: number): Schedule {
  const latest = (until: number, origin: number): number => origin + Math.floor((until - origin) / periodMs) * periodMs;
  return { latest, next: (after, origin) => latest(after, origin) + periodMs };
}

/**
 * What becomes of a time that DST skips. A CronJob's is `dropped`, as in Kubernetes. A backup must not miss a night, so
 * its time is `postponed` to the first minute after the change.
 */
export type SkippedTimes = 'dropped' | 'postponed';

/** Due whenever the zone's clocks show a matching minute, so a time that DST repeats comes twice. */
export function calendarSchedule(fields: CronFields, timeZone: string | undefined, skipped: SkippedTimes): Schedule {
  const offsetAt = (minute: number): number => Math.round(offsetMinutes(timeZone, minute * minuteMs));
  /** Whether the clocks have just been put forward, past a matching minute. */
  const endsGapWithMatch = (minute: number, offset: number): boolean => {
    const before = offsetAt(minute - 1);
    return before < offset && (minutesToMatch(fields, minute + before, 1) ?? Infinity) < offset - before;
  };
  const search = (start: number, direction: 1 | -1): number | undefined => {
    // Where the last step has kept the offset, the rest of its distance still holds.
    let known: { readonly offset: number; readonly distance: number } | undefined;
    for (let minute = start; Math.abs(minute - start) < horizonMinutes;) {
      const offset = offsetAt(minute);
      const distance = known?.offset === offset ? known.distance : minutesToMatch(fields, minute + offset, direction);
      if (distance === undefined) break;
      if (distance === 0 || (skipped === 'postponed' && endsGapWithMatch(minute, offset))) return minute * minuteMs;
      // The distance is valid only as far as the offset is.
      let step = Math.min(distance, longestStepMinutes);
      while (step > 1 && offsetAt(minute + direction * step) !== offset) step = Math.ceil(step / 2);
      minute += direction * step;
      known = { offset, distance: distance - step };
    }
    return undefined;
  };
  return {
    next: (after) => search(Math.floor(after / minuteMs) + 1, 1),
    latest: (until) => search(Math.floor(until / minuteMs), -1),
  };
}

/** The distance from a wall clock reading, in minutes since 1970, to the nearest one that matches. */
function minutesToMatch(fields: CronFields, start: number, direction: 1 | -1): number | undefined {
  if (fields.minute.values.size === 0 || fields.hour.values.size === 0) return undefined;
  let minute = start;
  const leave = (unit: number): number => Math.floor(minute / unit) * unit + (direction === 1 ? unit : -1);
  while (Math.abs(minute - start) < horizonMinutes) {
    const date = new Date(minute * minuteMs);
    if (!matchesDate(fields, date)) minute = leave(dayMinutes);
    else if (!fields.hour.values.has(date.getUTCHours())) minute = leave(60);
    else if (!fields.minute.values.has(date.getUTCMinutes())) minute = leave(1);
    else return Math.abs(minute - start);
  }
  return undefined;
}

/** If both the day of the month and the day of the week are restricted, either is enough. */
function matchesDate({ month, day, weekday }: CronFields, date: Date): boolean {
  if (!month.values.has(date.getUTCMonth() + 1)) return false;
  const [byDay, byWeekday] = [day.values.has(date.getUTCDate()), weekday.values.has(date.getUTCDay())];
  return day.isWildcard || weekday.isWildcard ? byDay && byWeekday : byDay || byWeekday;
}
