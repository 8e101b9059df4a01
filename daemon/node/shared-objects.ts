import { withPartsOf } from '../api/registry/shared-parts.ts';
import type { KubernetesObject, Resource } from '../apimachinery/resource.ts';
import { endpointslices, nodes, services } from '../apimachinery/types/resources.ts';
import type { ApiClient } from '../client/api-client.ts';
import { withOverrides } from '../client/with-overrides.ts';

/** Those that grow with the cluster, and that several components cache. */
const sharedResources: readonly Resource[] = [services, endpointslices, nodes];

/** The objects of one resource that some component holds. */
class ObjectPool {
  readonly #byUid = new Map<string, WeakRef<KubernetesObject>>();
  readonly #collected = new FinalizationRegistry<string>((uid) => {
    if (this.#byUid.get(uid)?.deref() === undefined) this.#byUid.delete(uid);
  });
  #last: KubernetesObject | undefined;

  /** Returns an equal object. Content is compared, as a restored cluster can use a resource version again. */
  share<T extends KubernetesObject>(object: T): T {
    const uid = object.metadata?.uid;
    if (uid === undefined) return object;
    const known = this.#byUid.get(uid)?.deref();
    const shared = withPartsOf(object, known ?? this.#last);
    if (shared !== known) {
      this.#byUid.set(uid, new WeakRef(shared));
      this.#collected.register(shared, uid);
    }
    this.#last = shared;
    return shared;
  }
}

/** Returns a wrapper for clients. Each still lists and watches as itself, but what several receive is in memory once. */
export function createObjectSharing(): (client: ApiClient) => ApiClient {
  const pools = new Map(sharedResources.map((resource) => [resource, new ObjectPool()]));
  return (client) =>
    withOverrides(client, {
      async list(resource, options) {
        const list = await client.list(resource, options);
        const pool = pools.get(resource);
        if (pool === undefined) return list;
        // At once: in time slices, the unshared lists of all components would be in memory together.
        return { ...list, items: list.items.map((item) => pool.share(item)) };
      },
      async *watch(resource, options) {
        const pool = pools.get(resource);
        for await (const event of client.watch(resource, options)) {
          if (pool === undefined || (event.type !== 'ADDED' && event.type !== 'MODIFIED')) yield event;
          else yield { ...event, object: pool.share(event.object) };
        }
      },
    });
}
