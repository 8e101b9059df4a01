// A server-side apply removes each field that an earlier manifest had and this one lacks, such as a key of a Secret.
import { isObject } from '../apimachinery/json-value.ts';
import type { KubernetesObject } from '../apimachinery/resource.ts';
import { childrenOf } from './kubectl-leftovers.ts';

const maxPaths = 10;

function removedPaths(before: unknown, after: unknown, path: string): string[] {
  if (path === '.status' || path === '.metadata.managedFields') return [];
  if (after === undefined) return [path];
  // A list of plain values, such as a container's arguments, counts as one value that has changed.
  if (Array.isArray(before) && !before.some(isObject)) return [];

  const kept = childrenOf(after);
  return [...childrenOf(before)].flatMap(([key, { value, pathSuffix }]) => {
    const entryName = Array.isArray(before) && isObject(value) ? value['name'] : undefined;
    const suffix = typeof entryName === 'string' ? `[name=${entryName}]` : pathSuffix;
    return removedPaths(value, kept.get(key)?.value, `${path}${suffix}`);
  });
}

/** Names the fields that `after` has lost, without their values. Returns an empty string if there are none. */
export function removedFieldsWarning(before: KubernetesObject | undefined, after: KubernetesObject): string {
  const paths = removedPaths(before, after, '');
  if (paths.length === 0) return '';

  const more = paths.length > maxPaths ? ` and ${paths.length - maxPaths} more` : '';
  return `loses ${paths.slice(0, maxPaths).join(', ')}${more}`;
}
