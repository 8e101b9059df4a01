import { isDeepStrictEqual } from 'node:util';

type Fields = Readonly<Record<string, unknown>>;

const isMap = (value: unknown): value is Fields => typeof value === 'object' && value !== null && !Array.isArray(value);

/** The merge patch (RFC 7386) that makes `after` of `before`; undefined when they are the same. */
export function mergePatchBetween(before: Fields, after: Fields): Fields | undefined {
  const changes: Record<string, unknown> = {};
  for (const key of new Set([...Object.keys(before), ...Object.keys(after)])) {
    const [old, fresh] = [before[key], after[key]];
    if (isDeepStrictEqual(old, fresh)) continue;
    // In a merge patch, null is what takes a field away.
    changes[key] = isMap(old) && isMap(fresh) ? mergePatchBetween(old, fresh) : (fresh ?? null);
  }
  return Object.keys(changes).length === 0 ? undefined : changes;
}
