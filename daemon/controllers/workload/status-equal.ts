import { equalJson } from '../../apimachinery/json-value.ts';

/**
 * Drops members that a Go client would not have written (zero numbers, empty strings and lists, absent values), so that two
 * statuses compare equal however they were made. `keep` names members that are always written.
 */
export function omitZero<T extends object>(status: T, keep: readonly (keyof T)[] = []): T {
  const kept = Object.entries(status).filter(
    ([key, value]) => keep.includes(key as keyof T) || !(isZero(value) || (Array.isArray(value) && value.length === 0)),
  );
  return Object.fromEntries(kept) as T;
}

function isZero(value: unknown): boolean {
  return value === undefined || value === null || value === 0 || value === '';
}

/** At every depth: the API leaves out the empty message of a condition, and fills in null for its times. */
function withoutZeros(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(withoutZeros);
  if (typeof value !== 'object' || value === null) return value;
  return Object.fromEntries(Object.entries(omitZero(value)).map(([key, member]) => [key, withoutZeros(member)]));
}

export function sameStatus(a: object | undefined, b: object | undefined): boolean {
  return equalJson(withoutZeros(a ?? {}), withoutZeros(b ?? {}));
}
