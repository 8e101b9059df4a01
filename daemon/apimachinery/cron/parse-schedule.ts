import { own } from '../../lib/own-keys.ts';
import { parseNanos } from '../duration.ts';
import { type CronField, calendarSchedule, intervalSchedule, type Schedule, type SkippedTimes } from './schedule.ts';
import { canonicalTimeZone } from './time-zone.ts';

export class ScheduleError extends Error {
  override readonly name = 'ScheduleError';
}

interface Bounds {
  readonly min: number;
  readonly max: number;
  /** Names of the values from `min` on. */
  readonly names?: readonly string[];
}

const months = 'jan feb mar apr may jun jul aug sep oct nov dec'.split(' ');
const weekdays = 'sun mon tue wed thu fri sat'.split(' ');

const descriptors: Readonly<Record<string, string>> = {
  '@yearly': '0 0 1 1 *',
  '@annually': '0 0 1 1 *',
  '@monthly': '0 0 1 * *',
  '@weekly': '0 0 * * 0',
  '@daily': '0 0 * * *',
  '@midnight': '0 0 * * *',
  '@hourly': '0 * * * *',
};

function fail(message: string): never {
  throw new ScheduleError(message);
}

/**
 * Parses a CronJob's schedule: five fields, a descriptor such as `@hourly`, or `@every 90m`. The dialect and the messages are
 * those of robfig/cron v3, which Kubernetes uses. A `TZ=` prefix overrides `timeZone`; the default is the host's zone.
 * Throws `ScheduleError`.
 */
export function parseSchedule(text: string, timeZone?: string, skipped: SkippedTimes = 'dropped'): Schedule {
  if (text === '') fail('empty spec string');
  const prefix = /^(?:CRON_)?TZ=([^ ]*) /.exec(text);
  if (prefix === null) return parseExpression(text, timeZone, skipped);
  const zone = prefix[1] === 'Local' ? undefined : prefix[1] || 'UTC';
  if (zone !== undefined && canonicalTimeZone(zone) === undefined) {
    fail(`provided bad location ${zone}: unknown time zone ${zone}`);
  }
  return parseExpression(text.slice(prefix[0].length).trim(), zone, skipped);
}

/** Parses the schedule of Balsa's backups or snapshots. Throws `ScheduleError`. */
export const parseBackupSchedule = (text: string): Schedule => parseSchedule(text, undefined, 'postponed');

function parseExpression(text: string, timeZone: string | undefined, skipped: SkippedTimes): Schedule {
  if (text.startsWith('@every ')) return parseInterval(text.slice('@every '.length));
  const expression = text.startsWith('@') ? (own(descriptors, text) ?? fail(`unrecognized descriptor: ${text}`)) : text;
  const parts = expression.match(/\S+/g) ?? [];
  if (parts.length !== 5) fail(`expected exactly 5 fields, found ${parts.length}: [${parts.join(' ')}]`);
  const [minute = '', hour = '', day = '', month = '', weekday = ''] = parts;
  const fields = {
    minute: parseField(minute, { min: 0, max: 59 }),
    hour: parseField(hour, { min: 0, max: 23 }),
    day: parseField(day, { min: 1, max: 31 }),
    month: parseField(month, { min: 1, max: 12, names: months }),
    weekday: parseField(weekday, { min: 0, max: 6, names: weekdays }),
  };
  return calendarSchedule(fields, timeZone, skipped);
}

function parseInterval(duration: string): Schedule {
  const nanos = parseNanos(duration);
  if (nanos === undefined || BigInt.asIntN(64, nanos) !== nanos) {
    fail(`failed to parse duration @every ${duration}: expected a duration in h, m and s, such as 1h30m`);
  }
  return intervalSchedule(Math.max(1, Number(nanos / 1_000_000_000n)) * 1000);
}

function parseField(text: string, bounds: Bounds): CronField {
  const values = new Set<number>();
  let isWildcard = false;
  for (const item of new Set(text.split(','))) {
    if (item === '') continue;
    const { low, high, step, isAll } = parseRange(item, bounds);
    for (let value = low; value <= high; value += step) values.add(value);
    isWildcard ||= isAll && step === 1;
  }
  return { values, isWildcard };
}

function parseRange(
  item: string,
  { min, max, names = [] }: Bounds,
): { low: number; high: number; step: number; isAll: boolean } {
  const parseValue = (text: string): number => {
    const index = names.indexOf(text.toLowerCase());
    return index < 0 ? parseNumber(text) : min + index;
  };
  const [span = '', stepText, secondStep] = item.split('/', 3);
  const [lowText = '', highText, secondHigh] = span.split('-', 3);
  const isAll = lowText === '*' || lowText === '?';
  let [low, high] = [min, max];
  if (!isAll) {
    low = parseValue(lowText);
    if (secondHigh !== undefined) fail(`too many hyphens: ${item}`);
    if (highText !== undefined) high = parseValue(highText);
    else if (stepText === undefined) high = low;
  }
  if (secondStep !== undefined) fail(`too many slashes: ${item}`);
  const step = parseNumber(stepText ?? '1');
  if (low < min) fail(`beginning of range (${low}) below minimum (${min}): ${item}`);
  if (high > max) fail(`end of range (${high}) above maximum (${max}): ${item}`);
  if (low > high) fail(`beginning of range (${low}) beyond end of range (${high}): ${item}`);
  if (step === 0) fail(`step of range should be a positive number: ${item}`);
  return { low, high, step, isAll };
}

function parseNumber(text: string): number {
  const value = /^[+-]?\d+$/.test(text) ? Number(text) : undefined;
  if (value === undefined || Math.abs(value) >= 2 ** 63) {
    const cause = value === undefined ? 'invalid syntax' : 'value out of range';
    fail(`failed to parse int from ${text}: strconv.Atoi: parsing ${JSON.stringify(text)}: ${cause}`);
  }
  return value < 0 ? fail(`negative number (${value}) not allowed: ${text}`) : value;
}
