import type { KubernetesObject, Resource } from '../apimachinery/resource.ts';
import type { Logger } from '../lib/logger.ts';
import type { ApiClient } from './api-client.ts';
import type { Informer, InformerOptions, SharedInformers, SharedWatch } from './informer.ts';
import { createSharedInformers } from './shared-informers.ts';
import { withOverrides } from './with-overrides.ts';

/**
 * Returns a wrapper for an agent's clients. Their informers of each resource in `readers` follow one list and watch, which that
 * resource's reader makes.
 */
export function shareWatches(
  readers: ReadonlyMap<Resource, ApiClient>,
  logger: Logger,
): (client: ApiClient) => ApiClient {
  const running = new Map<Resource, { readonly informers: SharedInformers; users: number }>();
  function sharedWatch<T extends KubernetesObject>(
    resource: Resource<T>,
    options: InformerOptions,
  ): SharedWatch<T> | undefined {
    const reader = readers.get(resource);
    if (reader === undefined || options.namespace || options.fieldSelector) return undefined;
    const create = () => ({ informers: createSharedInformers(reader, logger), users: 0 });
    const shared = running.getOrInsertComputed(resource, create);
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
