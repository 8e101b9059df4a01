import type { KubernetesObject, Resource } from '../apimachinery/resource.ts';
import type { ApiClient } from '../client/api-client.ts';
import { listAndWatch } from '../client/list-and-watch.ts';
import type { Clock } from '../lib/clock.ts';
import type { Logger } from '../lib/logger.ts';
import { inTimeSlicesIfLong } from '../lib/time-slices.ts';
import { isNotServed } from './served-resources.ts';

const retryBackoff = { initialMs: 1_000, maxMs: 60_000 };

export interface FeedHandler {
  onSeen(resource: Resource, object: KubernetesObject): void;
  /** `wasDeleted`: a watch reported the deletion. Otherwise the object is only missing from a list, or its resource is withdrawn. */
  onGone(uid: string, wasDeleted: boolean): void;
}

/** Changes when a resource needs a new feed, as when a CRD stops serving a version. */
export function feedKey({ group, version, resource, kind, namespaced }: Resource): string {
  return `${group}/${version}/${resource}/${kind}/${namespaced}`;
}

/**
 * Follows all objects of one resource by list and watch and keeps nothing of them but their uids. Unlike an informer it may be
 * stopped by itself, when its resource is no longer served, and does not hold up others while its resource cannot be listed.
 */
export class MetadataFeed {
  readonly #client: ApiClient;
  readonly #resource: Resource;
  readonly #handler: FeedHandler;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #abort = new AbortController();
  readonly #uids = new Set<string>();
  readonly #done: Promise<void>;
  readonly #listed = Promise.withResolvers<void>();
  /** Resolves after the first attempt to list, successful or not. */
  readonly listed = this.#listed.promise;
  /** The first list is in flight or the last one failed, so the handler may not know all objects. */
  isIncomplete = true;

  constructor(client: ApiClient, resource: Resource, handler: FeedHandler, clock: Clock, logger: Logger) {
    this.#client = client;
    this.#resource = resource;
    this.#handler = handler;
    this.#clock = clock;
    this.#logger = logger;
    this.#done = this.#run();
  }

  async stop(): Promise<void> {
    this.#abort.abort();
    this.#listed.resolve();
    await this.#done;
  }

  /** Stops, and reports every object as gone. */
  withdraw(): void {
    void this.stop();
    for (const uid of this.#uids) this.#gone(uid, false);
  }

  #run(): Promise<void> {
    const { signal } = this.#abort;
    return listAndWatch<KubernetesObject>({
      list: () => this.#list(),
      watch: (resourceVersion) =>
        this.#client.watch(this.#resource, { resourceVersion, allowWatchBookmarks: true, metadataOnly: true, signal }),
      onSet: (object) => this.#seen(object),
      onDelete: (object) => this.#gone(object.metadata?.uid ?? '', true),
      onError: (error) => {
        this.#logger[isNotServed(error) ? 'debug' : 'warn'](
          { resource: this.#resource.resource, err: error },
          'cannot list or watch a resource; will retry',
        );
        return { relist: true };
      },
      backoff: retryBackoff,
      clock: this.#clock,
      signal,
    });
  }

  async #list(): Promise<string> {
    try {
      const list = await this.#client.list(this.#resource, { resourceVersion: '0', metadataOnly: true });
      this.#abort.signal.throwIfAborted();
      const present = new Set<string | undefined>();
      await inTimeSlicesIfLong(list.items, (object) => {
        this.#abort.signal.throwIfAborted();
        present.add(object.metadata?.uid);
        this.#seen(object);
      });
      for (const uid of this.#uids) if (!present.has(uid)) this.#gone(uid, false);
      this.isIncomplete = false;
      return list.metadata.resourceVersion ?? '';
    } catch (error) {
      this.isIncomplete = !isNotServed(error);
      throw error;
    } finally {
      this.#listed.resolve();
    }
  }

  #seen(object: KubernetesObject): void {
    // An aggregated API may serve objects without a UID.
    if (!object.metadata?.uid) return;
    this.#uids.add(object.metadata.uid);
    this.#handler.onSeen(this.#resource, object);
  }

  #gone(uid: string, wasDeleted: boolean): void {
    this.#uids.delete(uid);
    this.#handler.onGone(uid, wasDeleted);
  }
}
