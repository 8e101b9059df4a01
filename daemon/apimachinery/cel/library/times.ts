import { canonicalTimeZone, offsetMinutes } from '../../cron/time-zone.ts';
import { parseNanos } from '../../duration.ts';
import { parseTime } from '../../time.ts';
import { spend } from '../cost.ts';
import { fail } from '../errors.ts';
import { Duration, isInt64, Timestamp } from '../values.ts';
import { notConvertible } from './conversions.ts';
import { forEach, type Library } from './library.ts';
import { int } from './operators.ts';

const millisecond = 1_000_000n;
const second = 1000n * millisecond;
const dayMs = 86_400_000;

/** From the year 1 to the year 9999. */
const isInRange = (nanos: bigint): boolean => nanos >= -62_135_596_800n * second && nanos < 253_402_300_800n * second;
const timestamp = (nanos: bigint): Timestamp => (isInRange(nanos) ? new Timestamp(nanos) : fail('timestamp overflow'));

/** Rounded down, before 1970 too. */
const wholeUnits = (nanos: bigint, unit: bigint): bigint => (nanos - (((nanos % unit) + unit) % unit)) / unit;

/** Parses an RFC 3339 timestamp. Returns undefined for any other text. */
export function readTimestamp(text: string): Timestamp | undefined {
  const [, whole = '', fraction = '', zone = ''] =
    /^([\d-]{10}T[\d:]{8})(?:\.(\d{1,30}))?(Z|[+-][\d:]{5})$/.exec(text) ?? [];
  const millis = parseTime(whole + zone);
  // JavaScript takes the 30th of February for a day in March.
  if (millis === undefined || !new Date(`${whole}Z`).toISOString().startsWith(whole)) return undefined;
  const nanos = BigInt(millis) * millisecond + BigInt(fraction.padEnd(9, '0').slice(0, 9));
  return isInRange(nanos) ? new Timestamp(nanos) : undefined;
}

/** Parses a Go duration, such as `1h30m`. Returns undefined for any other text. */
export function readDuration(text: string): Duration | undefined {
  const nanos = parseNanos(text);
  return nanos !== undefined && isInt64(nanos) ? new Duration(nanos) : undefined;
}

const fractionText = (nanos: bigint): string => `.${String(nanos).padStart(9, '0')}`.replace(/\.?0*$/, '');

export const timestampText = ({ value }: Timestamp): string => new Temporal.Instant(value).toString();

export function durationText({ value }: Duration): string {
  const size = value < 0n ? -value : value;
  return `${value < 0n ? '-' : ''}${size / second}${fractionText(size % second)}s`;
}

/** Milliseconds that the clocks of a zone (`Europe/Oslo`, `-05:30`) are ahead of UTC at a time. */
function offsetOf(zone: string, millis: number): number {
  if (zone === '' || zone === 'UTC') return 0;
  spend(20);
  if (!zone.includes(':'))
    return Math.round(offsetMinutes(canonicalTimeZone(zone) ?? fail(`unknown time zone ${zone}`), millis) * 60_000);
  const [, sign, hours, minutes, seconds = 0] =
    /^([+-]?)(\d\d?):(\d\d?)(?::(\d\d))?$/.exec(zone) ?? fail(`unknown time zone ${zone}`);
  return (sign === '-' ? -1000 : 1000) * (Number(hours) * 3600 + Number(minutes) * 60 + Number(seconds));
}

const parts: Readonly<Record<string, (date: Date) => number>> = {
  getFullYear: (date) => date.getUTCFullYear(),
  getMonth: (date) => date.getUTCMonth(),
  getDayOfYear: (date) => Math.round((date.getTime() - new Date(date).setUTCMonth(0, 1)) / dayMs),
  getDayOfMonth: (date) => date.getUTCDate() - 1,
  getDate: (date) => date.getUTCDate(),
  getDayOfWeek: (date) => date.getUTCDay(),
  getHours: (date) => date.getUTCHours(),
  getMinutes: (date) => date.getUTCMinutes(),
  getSeconds: (date) => date.getUTCSeconds(),
  getMilliseconds: (date) => date.getUTCMilliseconds(),
};

const durationUnits = { getHours: 'h', getMinutes: 'm', getSeconds: 's', getMilliseconds: 'ms' };

export const times: Library = {
  'timestamp(string): timestamp': (text: string) => readTimestamp(text) ?? notConvertible('timestamp'),
  'timestamp(int): timestamp': (seconds: bigint) => timestamp(seconds * second),
  'duration(string): duration': (text: string) => readDuration(text) ?? notConvertible('duration'),
  'int(timestamp): int': ({ value }: Timestamp) => wholeUnits(value, second),
  'int(duration): int': ({ value }: Duration) => value,
  'string(timestamp): string': timestampText,
  'string(duration): string': durationText,
  '_+_(duration, duration): duration': (left: Duration, right: Duration) => new Duration(int(left.value + right.value)),
  '_+_(duration, timestamp): timestamp': (left: Duration, right: Timestamp) => timestamp(left.value + right.value),
  '_+_(timestamp, duration): timestamp': (left: Timestamp, right: Duration) => timestamp(left.value + right.value),
  '_-_(duration, duration): duration': (left: Duration, right: Duration) => new Duration(int(left.value - right.value)),
  '_-_(timestamp, duration): timestamp': (left: Timestamp, right: Duration) => timestamp(left.value - right.value),
  '_-_(timestamp, timestamp): duration': (left: Timestamp, right: Timestamp) =>
    new Duration(int(left.value - right.value)),
  ...forEach(Object.entries(parts), ([name, part]) => {
    const run = ({ value }: Timestamp, zone = '') => {
      const millis = Number(wholeUnits(value, millisecond));
      return BigInt(part(new Date(millis + offsetOf(zone, millis))));
    };
    return { [`(timestamp).${name}(): int`]: run, [`(timestamp).${name}(string): int`]: run };
  }),
  ...forEach(Object.entries(durationUnits), ([name, unit]) => ({
    [`(duration).${name}(): int`]: ({ value }: Duration) => value / parseNanos(`1${unit}`)!,
  })),
};
