import { isDeepStrictEqual } from 'node:util';
import { isObject } from '../../daemon/apimachinery/json-value.ts';

type Fields = Readonly<Record<string, unknown>>;

/** The merge patch (RFC 7386) that makes `after` of `before`; undefined when they are the same. */
export function mergePatchBetween(before: Fields, after: Fields): Fields | undefined {
  const changes: Record<string, unknown> = {};
  for (const key of new Set([...Object.keys(before), ...Object.keys(after)])) {
    const [old, fresh] = [before[key], after[key]];
    if (isDeepStrictEqual(old, fresh)) continue;
    // In a merge patch, null is what takes a field away.
    changes[key] = isObject(old) && isObject(fresh) ? mergePatchBetween(old, fresh) : (fresh ?? null);
  }
  return Object.keys(changes).length === 0 ? undefined : changes;
}
