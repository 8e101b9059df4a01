import type { KubernetesObject } from '../../apimachinery/resource.ts';
import { IndexedCache } from '../indexed-cache.ts';
import type { Informer } from '../informer.ts';

/** An informer over a cache that the test fills. It calls no handlers. */
export function staticInformer<T extends KubernetesObject>(
  lister: IndexedCache<T> = new IndexedCache<T>(),
): Informer<T> {
  return {
    lister,
    hasSynced: () => true,
    addHandler: () => () => {},
    addIndex: (name, valuesOf) => lister.addIndex(name, valuesOf),
  };
}
