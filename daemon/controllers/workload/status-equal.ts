import { isObject } from '../../apimachinery/json-value.ts';
import { own } from '../../lib/own-keys.ts';

/**
 * Drops members that a Go client would not have written (zero numbers, empty strings and lists, absent values), so that two
 * statuses compare equal however they were made. `keep` names members that are always written.
 */
export function omitZero<T extends object>(status: T, keep: readonly (keyof T)[] = []): T {
  const kept = Object.entries(status).filter(([key, value]) => keep.includes(key as keyof T) || !isZero(value));
  return Object.fromEntries(kept) as T;
}

function isZero(value: unknown): boolean {
  if (Array.isArray(value)) return value.length === 0;
  return value === undefined || value === null || value === 0 || value === '';
}

/** Ignores zeros at every depth: the API leaves out the empty message of a condition, and fills in null for its times. */
function isSame(a: unknown, b: unknown): boolean {
  if (a === b) return true;
  if (Array.isArray(a) && Array.isArray(b)) return a.length === b.length && a.every((item, at) => isSame(item, b[at]));
  if (!isObject(a) || !isObject(b)) return false;
  return (
    Object.keys(a).every((key) => isZero(a[key]) || isSame(a[key], own(b, key))) &&
    Object.keys(b).every((key) => isZero(b[key]) || !isZero(own(a, key)))
  );
}

export function sameStatus(a: object | undefined, b: object | undefined): boolean {
  return isSame(a ?? {}, b ?? {});
}
