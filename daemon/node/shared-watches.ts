import { withPartsOf } from '../api/registry/shared-parts.ts';
import type { KubernetesObject, Resource } from '../apimachinery/resource.ts';
import { endpointslices, nodes, services } from '../apimachinery/types/resources.ts';
import type { ApiClient } from '../client/api-client.ts';
import type { Informer, InformerOptions, SharedInformers, SharedWatch } from '../client/informer.ts';
import { createSharedInformers } from '../client/shared-informers.ts';
import { withOverrides } from '../client/with-overrides.ts';
import type { Logger } from '../lib/logger.ts';

/** Those that grow with the cluster, and that several components cache. Their events are most of what servers send to agents. */
const sharedResources: readonly Resource[] = [services, endpointslices, nodes];

/** Returns a client whose objects have the equal parts of the one before them in memory once. */
function sharingParts(client: ApiClient): ApiClient {
  let last: unknown;
  const share = <T>(object: T): T => {
    last = withPartsOf(object, last);
    return last as T;
  };
  return withOverrides(client, {
    async list(resource, options) {
      const list = await client.list(resource, options);
      return { ...list, items: list.items.map(share) };
    },
    async *watch(resource, options) {
      for await (const event of client.watch(resource, options))
        yield event.type === 'ADDED' || event.type === 'MODIFIED' ? { ...event, object: share(event.object) } : event;
    },
  });
}

/** Returns a wrapper for an agent's clients. Their informers of each shared resource follow one list and watch, which `reader` makes. */
export function shareWatches(reader: ApiClient, logger: Logger): (client: ApiClient) => ApiClient {
  const running = new Map<Resource, { readonly informers: SharedInformers; users: number }>();
  function sharedWatch<T extends KubernetesObject>(
    resource: Resource<T>,
    options: InformerOptions,
  ): SharedWatch<T> | undefined {
    if (!sharedResources.includes(resource) || options.namespace || options.fieldSelector) return undefined;
    const shared = running.get(resource) ?? {
      informers: createSharedInformers(sharingParts(reader), logger),
      users: 0,
    };
    running.set(resource, shared);
    shared.users++;
    const informer: Informer<T> = shared.informers.informer(resource);
    return {
      informer,
      synced: shared.informers.start(),
      async release() {
        if (--shared.users > 0) return;
        running.delete(resource);
        await shared.informers.stop();
      },
    };
  }
  return (client) => withOverrides(client, { sharedWatch });
}
