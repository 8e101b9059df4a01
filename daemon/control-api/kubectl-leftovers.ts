// `kubectl apply` removes a field that has left the manifest. A server-side apply does not, because kubectl still manages that field.

import { stringifyExact } from '../apimachinery/exact-json.ts';
import { equalJson, isObject, isTooDeep } from '../apimachinery/json-value.ts';
import type { KubernetesObject } from '../apimachinery/resource.ts';
import type { Secret } from '../apimachinery/types/core-v1.ts';

const lastAppliedAnnotation = 'kubectl.kubernetes.io/last-applied-configuration';

/** The merge keys of the built-in kinds' lists. The first one that a list entry has identifies it. */
const mergeKeys = ['mountPath', 'devicePath', 'containerPort', 'port', 'name', 'ip'];

function listEntryKey(entry: unknown, index: number): string {
  if (!isObject(entry)) return stringifyExact([entry]);
  const mergeKey = mergeKeys.find((name) => entry[name] !== undefined);
  return mergeKey === undefined ? String(index) : stringifyExact([entry[mergeKey], entry['protocol'] ?? 'TCP']);
}

/** Returns the fields of an object by name, or the entries of a list by `listEntryKey`. */
export function childrenOf(parent: unknown): Map<string, { value: unknown; pathSuffix: string }> {
  if (Array.isArray(parent))
    return new Map(parent.map((value, index) => [listEntryKey(value, index), { value, pathSuffix: `[${index}]` }]));
  const fields = isObject(parent) ? Object.entries(parent) : [];
  return new Map(fields.map(([name, value]) => [name, { value, pathSuffix: `.${name}` }]));
}

/** Returns the paths of the values that kubectl has applied, that the manifest lacks, and that the stored object still has. */
function leftoverPaths(applied: unknown, manifest: unknown, stored: unknown, path: string): string[] {
  if (applied === undefined || path === '.metadata.namespace') return [];
  if (!isObject(applied) && !Array.isArray(applied))
    return manifest === undefined && equalJson(applied, stored) ? [path] : [];
  const [inApplied, inManifest] = [childrenOf(applied), childrenOf(manifest)];
  return [...childrenOf(stored)].flatMap(([key, { value, pathSuffix }]) =>
    leftoverPaths(inApplied.get(key)?.value, inManifest.get(key)?.value, value, `${path}${pathSuffix}`),
  );
}

/** A key that has moved from a Secret's `data` to its `stringData` is still in the manifest. */
function withStringDataKeys(manifest: KubernetesObject): unknown {
  if (manifest.kind !== 'Secret') return manifest;
  const { data, stringData } = manifest as Secret;
  return { ...manifest, data: { ...data, ...stringData } };
}

function lastApplied({ metadata }: KubernetesObject): unknown {
  try {
    const applied: unknown = JSON.parse(metadata?.annotations?.[lastAppliedAnnotation] ?? '{}');
    return isTooDeep(applied) ? {} : applied;
  } catch {
    // Whoever may change the object can write anything into the annotation.
    return {};
  }
}

/** Returns a warning if `stored`, the result of applying `manifest`, has kept a field of kubectl's earlier manifest. Else an empty string. */
export function kubectlLeftoverWarning(manifest: KubernetesObject, stored: KubernetesObject): string {
  const [first, ...others] = leftoverPaths(lastApplied(stored), withStringDataKeys(manifest), stored, '');
  if (first === undefined) return '';
  const more = others.length > 0 ? ` and ${others.length} more` : '';
  return `keeps ${first}${more} from an earlier kubectl apply; to remove what the manifest lacks, apply it with kubectl`;
}
