import type { KubernetesObject } from '../../apimachinery/resource.ts';
import { withPartsOf } from '../../apimachinery/shared-parts.ts';
import { BoundedCache, cacheBytes } from '../../lib/bounded-cache.ts';

const lastOfFamily = new BoundedCache<WeakRef<KubernetesObject>>(cacheBytes.small);

/**
 * Returns `object` in the form in which it is kept, and a weak reference to that. The pods of one controller differ in
 * little but their names: sharing the rest leaves the garbage collector a fraction of the objects to mark.
 */
export function shareWithSiblings<T extends KubernetesObject>(object: T): [T, WeakRef<T>] {
  const { generateName, namespace } = object.metadata ?? {};
  if (generateName === undefined) return [object, new WeakRef(object)];
  const family = `${object.kind}/${namespace}/${generateName}`;
  const shared = withPartsOf(object, lastOfFamily.get(family)?.deref());
  const reference = new WeakRef(shared);
  lastOfFamily.set(family, reference, 0);
  return [shared, reference];
}
