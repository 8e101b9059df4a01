import { isIP } from 'node:net';
import { resolve } from 'node:path';
import { parseDuration } from '../apimachinery/duration.ts';
import { parseCidr } from '../lib/ip.ts';
import { k3sPartAdvice } from './k3s/advice.ts';
import type { OptionKind, OptionRow, PortRange } from './options.ts';

/** A configuration value that breaks a rule: names where it came from, and the rule. */
export class ConfigError extends Error {
  override readonly name = 'ConfigError';
}

type Value = string | number | boolean | readonly string[] | Readonly<Record<string, string>> | PortRange;

const fail = (source: string, value: unknown, rule: string): never => {
  throw new ConfigError(`${source}: ${JSON.stringify(value)} ${rule}`);
};

function integer(source: string, value: unknown, min: number, max: number): number {
  const number = typeof value === 'number' ? value : /^-?\d+$/.test(String(value)) ? Number(value) : Number.NaN;
  if (!Number.isSafeInteger(number) || number < min || number > max)
    return fail(source, value, `is not a whole number from ${min} to ${max}`);
  return number;
}

function number(source: string, value: unknown): number {
  const parsed = typeof value === 'number' ? value : /^\d*\.?\d+$/.test(String(value)) ? Number(value) : Number.NaN;
  return Number.isFinite(parsed) && parsed >= 0 ? parsed : fail(source, value, 'is not a number from 0 up');
}

const isCidr = (text: string, family: 4 | 6): boolean => parseCidr(text)?.ip.family === family;

function cidrs(source: string, value: unknown): string {
  const [first = '', second, ...rest] = String(value).split(',');
  if (rest.length > 0 || !isCidr(first, 4) || (second !== undefined && !isCidr(second, 6)))
    return fail(
      source,
      value,
      'is not a CIDR such as 10.244.0.0/16, nor one of each family such as 10.244.0.0/16,fd00:10:244::/56',
    );
  return String(value);
}

function portRange(source: string, value: unknown): PortRange {
  const [, first, last] = /^(\d+)-(\d+)$/.exec(String(value)) ?? [];
  if (
    first === undefined ||
    last === undefined ||
    Number(first) < 1 ||
    Number(last) > 65535 ||
    Number(first) > Number(last)
  )
    return fail(source, value, 'is not a port range such as 30000-32767');
  return { from: Number(first), to: Number(last) };
}

/** A map of the configuration file, or a list of `key=value`. Eviction thresholds are written `key<value`. */
function map(source: string, value: unknown): Record<string, string> {
  if (typeof value === 'object' && value !== null && !Array.isArray(value))
    return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, String(item)]));
  const entries = new Map<string, string>();
  for (const item of Array.isArray(value) ? value.map(String) : String(value).split(',')) {
    if (item.trim() === '') continue;
    const [key = '', text = '', ...rest] = item.split(/[=<]/).map((part) => part.trim());
    if (key === '' || text === '' || rest.length > 0)
      return fail(source, item, 'is not a pair such as memory=1Gi, nor a threshold such as memory.available<1Gi');
    if (entries.has(key)) return fail(source, key, 'is given twice');
    entries.set(key, text);
  }
  return Object.fromEntries(entries);
}

/** The words that are booleans in a manifest. */
const booleans: ReadonlyMap<string, boolean> = new Map([
  ...['true', 'yes', 'on'].map((word) => [word, true] as const),
  ...['false', 'no', 'off'].map((word) => [word, false] as const),
]);

const readers: Record<OptionKind, (source: string, value: unknown) => Value> = {
  string: (source, value) => (typeof value === 'string' ? value : fail(source, value, 'is not a string')),
  path: (source, value) =>
    typeof value === 'string' ? (value === '' ? '' : resolve(value)) : fail(source, value, 'is not a path'),
  port: (source, value) => integer(source, value, 0, 65535),
  integer: (source, value) => integer(source, value, 0, Number.MAX_SAFE_INTEGER),
  number,
  boolean: (source, value) => booleans.get(String(value).toLowerCase()) ?? fail(source, value, 'is not true or false'),
  duration: (source, value) => {
    const millis = parseDuration(String(value));
    return millis === undefined || millis < 0 ? fail(source, value, 'is not a duration such as 1m30s') : millis;
  },
  list: (source, value) => {
    const items = typeof value === 'object' ? [value].flat() : String(value).split(',');
    if (!items.every((item): item is string => typeof item === 'string'))
      return fail(source, value, 'is not a list of strings');
    return items.map((item: string) => item.trim()).filter((item) => item !== '');
  },
  ip: (source, value) => (isIP(String(value)) !== 0 ? String(value) : fail(source, value, 'is not an IP address')),
  map,
  cidrs,
  'port-range': portRange,
  choice: (_, value) => String(value),
};

/** Reads one value, from wherever it came (`source` names it in errors). Throws ConfigError. */
export function parseOption(row: OptionRow, source: string, value: unknown): Value {
  const parsed = readers[row.kind](source, value);
  for (const item of row.choices === undefined ? [] : [parsed].flat())
    if (!row.choices?.includes(String(item)))
      return fail(
        source,
        item,
        `is not one of ${row.choices?.join(', ')}${row.name === 'disable' ? k3sPartAdvice(String(item)) : ''}`,
      );
  return parsed;
}
