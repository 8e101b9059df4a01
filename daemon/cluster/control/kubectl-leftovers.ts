// `kubectl apply` removes a field that has left the manifest. A server-side apply does not, because kubectl still manages that field.
import { equalJson, isObject, isTooDeep } from '../../apimachinery/json-value.ts';
import type { KubernetesObject } from '../../apimachinery/resource.ts';

const lastAppliedAnnotation = 'kubectl.kubernetes.io/last-applied-configuration';

const fieldOf = (value: unknown, name: string): unknown =>
  typeof value === 'object' && value !== null && Object.hasOwn(value, name) ? Reflect.get(value, name) : undefined;

/** Returns the paths of the values that kubectl has applied, that the manifest lacks, and that the stored object still has. */
function leftoverPaths(applied: unknown, manifest: unknown, stored: unknown, path: string): string[] {
  if (stored === undefined || path === '.metadata.namespace') return [];
  if (!isObject(applied) && !Array.isArray(applied))
    return manifest === undefined && equalJson(applied, stored) ? [path] : [];
  return Object.entries(applied).flatMap(([name, value]) => {
    const below = Array.isArray(applied) ? `${path}[${name}]` : `${path}.${name}`;
    return leftoverPaths(value, fieldOf(manifest, name), fieldOf(stored, name), below);
  });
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
  const [first, ...others] = leftoverPaths(lastApplied(stored), manifest, stored, '');
  if (first === undefined) return '';
  const more = others.length > 0 ? ` and ${others.length} more` : '';
  return `keeps ${first}${more} from an earlier kubectl apply; to remove what the manifest lacks, apply it with kubectl`;
}
