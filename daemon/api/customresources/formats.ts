import { isIP } from 'node:net';
import { parseDuration } from '../../apimachinery/duration.ts';
import { own } from '../../apimachinery/own-keys.ts';
import { isCidr } from '../validation/names.ts';

type Check = (value: string) => boolean;

const uuid = (version: string): Check => {
  const pattern = new RegExp(`^[0-9a-f]{8}-?[0-9a-f]{4}-?${version}[0-9a-f]{3}-?[0-9a-f]{4}-?[0-9a-f]{12}$`, 'i');
  return (value) => pattern.test(value);
};

const matching =
  (pattern: RegExp): Check =>
  (value) =>
    pattern.test(value);

/** A name of one part, which may have a hyphen after its first character, or of several, the last of letters. */
const hostname =
  /^(?:[a-z\d\p{S}\p{L}](?:-?[a-z\d\p{S}\p{L}]{0,62})?|(?:[a-z\d\p{S}\p{L}](?:[-a-z\d\p{S}\p{L}]{0,61}[a-z\d\p{S}\p{L}])?\.)+[a-z\p{L}]{2,63})$/iu;

const longDuration =
  /^(?:\d+(?:\.\d+)?\s*(?:ns|us|µs|μs|ms|s|m|h|d|w|[a-z]*seconds?|minutes?|hours?|days?|weeks?)\s*)+$/i;

function isDate(value: string): boolean {
  const time = /^\d{4}-\d\d-\d\d$/.test(value) ? Date.parse(value) : Number.NaN;
  return !Number.isNaN(time) && new Date(time).toISOString().startsWith(value);
}

/** The formats that Kubernetes checks in custom resources; others say nothing. */
const checks: Readonly<Record<string, Check>> = {
  bsonobjectid: matching(/^[0-9a-f]{24}$/i),
  uri: (value) => URL.canParse(value) || /^[/#?]/.test(value),
  email: matching(/^(?:[^\s@]+@[^\s@]+|[^<@]*<[^\s@<>]+@[^\s@<>]+>)$/),
  hostname: (value) => value.length <= 255 && hostname.test(value),
  // Leading zeros are read over, as old versions of Go did.
  ipv4: (value) => isIP(value.replace(/\b0+(?=\d)/g, '')) === 4,
  ipv6: (value) => isIP(value) === 6,
  cidr: isCidr,
  mac: matching(/^([0-9a-f]{2}[:-]){5}[0-9a-f]{2}$/i),
  uuid: uuid('[0-9a-f]'),
  uuid3: uuid('3'),
  uuid4: uuid('4'),
  uuid5: uuid('5'),
  byte: matching(/^(?:[A-Za-z0-9+/]{4})*(?:[A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$/),
  date: isDate,
  duration: (value) => parseDuration(value) !== undefined || longDuration.test(value),
  hexcolor: matching(/^#?(?:[0-9a-f]{3}|[0-9a-f]{6})$/i),
  'k8s-short-name': matching(/^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$/),
  'k8s-long-name': (value) =>
    value.length <= 253 && /^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$/.test(value),
};

export function matchesFormat(format: string, value: string, parseTime: (text: string) => number | undefined): boolean {
  if (format === 'date-time' || format === 'datetime') return parseTime(value) !== undefined;
  return own(checks, format)?.(value) ?? true;
}
