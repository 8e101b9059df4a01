import { own } from '../lib/own-keys.ts';

/** A JSON object, as patches see every value: by its names only. */
export type JsonObject = { [name: string]: unknown };

export function isObject(value: unknown): value is JsonObject {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

/** The kind of a value as Go's decoder names it in its refusals. */
export function jsonKind(value: unknown): string {
  if (Array.isArray(value)) return 'array';
  if (typeof value === 'boolean') return 'bool';
  return isNumber(value) ? 'number' : typeof value;
}

/** Numbers come as `bigint` where they are long, and as symbols where their text matters. */
export function isNumber(value: unknown): boolean {
  return typeof value === 'number' || typeof value === 'bigint' || typeof value === 'symbol';
}

/** A copy that shares nothing with `value`; several times as fast as `structuredClone` on JSON. */
export function copyJson<T>(value: T): T {
  if (typeof value !== 'object' || value === null) return value;
  if (Array.isArray(value)) return value.map(copyJson) as T;
  const copy: JsonObject = {};
  for (const name in value) copy[name] = copyJson(value[name]);
  return copy as T;
}

/** 10,000 levels are Go's limit; ours is what recursion bears. */
export const maxDepth = 1000;

/** Whether objects and lists lie within each other more deeply than they may. */
export function isTooDeep(value: unknown, levels: number = maxDepth): boolean {
  if (typeof value !== 'object' || value === null) return false;
  if (levels === 0) return true;
  if (Array.isArray(value)) return value.some((item) => isTooDeep(item, levels - 1));
  for (const name in value) if (isTooDeep((value as JsonObject)[name], levels - 1)) return true;
  return false;
}

/** Equality of JSON values; the order of names does not matter, and undefined counts as absent. `ignore`: names of the top object left out. */
export function equalJson(a: unknown, b: unknown, ignore?: ReadonlySet<string>): boolean {
  if (a === b) return true;
  if (typeof a !== 'object' || typeof b !== 'object' || a === null || b === null) return false;
  if (Array.isArray(a)) {
    if (!Array.isArray(b) || a.length !== b.length) return false;
    for (let i = 0; i < a.length; i++) if (!equalJson(a[i], b[i])) return false;
    return true;
  }
  if (Array.isArray(b)) return false;
  const left = a as JsonObject;
  const right = b as JsonObject;
  let unmatched = 0;
  for (const name in left) {
    if (left[name] === undefined || ignore?.has(name)) continue;
    if (!equalJson(left[name], own(right, name))) return false;
    unmatched++;
  }
  for (const name in right) if (right[name] !== undefined && !ignore?.has(name)) unmatched--;
  return unmatched === 0;
}
