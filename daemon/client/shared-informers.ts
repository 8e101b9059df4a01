// Informers, as in client-go: a local copy of a resource's objects, which a list and a watch keep
// current, and handlers that hear of each change. Callers that ask for the same resource, namespace
// and selectors share one informer.
//
// A handler can rely on these rules:
// - The cache is updated before the handlers run. They run synchronously, and one that throws is
//   logged and keeps no other from running.
// - After a new list, handlers hear only of the differences. They may miss intermediate versions,
//   but an object that was recreated under its name arrives as a deletion and an addition.
// - The cache may be stale, even right after its sync. Read from the API before you delete anything
//   because an object is absent.
//
// A long list is delivered in time slices. A handler or an index that is added later gets all
// objects in one turn of the event loop, so add them before the informer starts.
import { once } from 'node:events';
import { isApiError } from '../apimachinery/api-error.ts';
import { parseLabelSelector } from '../apimachinery/label-selector.ts';
import { keyOf } from '../apimachinery/object-key.ts';
import { apiVersionOf, type KubernetesObject, type Resource } from '../apimachinery/resource.ts';
import { isUnreadableError } from '../apimachinery/unreadable-error.ts';
import type { BackoffLimits } from '../lib/backoff.ts';
import { unlessAborted } from '../lib/bounded-wait.ts';
import { type Clock, systemClock } from '../lib/clock.ts';
import { failureOf } from '../lib/components/component.ts';
import { LastingFailure } from '../lib/components/health-checks.ts';
import type { Logger } from '../lib/logger.ts';
import { workFor } from '../lib/thread-turns.ts';
import { inTimeSlicesIfLong } from '../lib/time-slices.ts';
import type { ApiClient } from './api-client.ts';
import { IndexedCache } from './indexed-cache.ts';
import type {
  Informer,
  InformerHandler,
  InformerOptions,
  ListerWatcher,
  SharedInformers,
  SharedWatch,
} from './informer.ts';
import { listAndWatch, type Retry } from './list-and-watch.ts';

export interface SharedInformersOptions {
  readonly clock?: Clock;
  readonly random?: () => number;
  readonly backoff?: BackoffLimits;
  /** Makes `start` reject instead of waiting any longer: a resource may stay unreadable, or too large, for days. */
  readonly signal?: AbortSignal;
  readonly onHandlerError?: (resource: Resource, error: unknown) => void;
  /** Returns the part of an object that is cached, as client-go's transform does. It must have the name and the namespace. */
  readonly transform?: <T extends KubernetesObject>(object: T, resource: Resource<T>) => T;
}

/** Delay between failed attempts: up to as much again is added as jitter. */
const retryBackoff = { initialMs: 800, maxMs: 30_000 };
const minWatchSeconds = 300;
/**
 * Resources of which nothing is deleted because one is absent: their informers sync without the objects that cannot be read. Of any
 * other resource an informer waits, as a controller would take the missing pod, node or claim for deleted.
 */
const syncsWithoutUnreadable: ReadonlySet<string> = new Set([
  '/secrets',
  '/configmaps',
  'apps/deployments',
  'apps/daemonsets',
  'batch/cronjobs',
  'autoscaling/horizontalpodautoscalers',
]);

class ResourceInformer<T extends KubernetesObject> implements Informer<T> {
  readonly lister: IndexedCache<T>;
  lastHeardAt: number | undefined;
  readonly #client: ApiClient;
  readonly #resource: Resource<T>;
  /** The informer's name in reports of a stall. */
  readonly #source: string;
  readonly #options: InformerOptions;
  readonly #logger: Logger;
  /** While lists fail, the component works with old objects, or none. */
  readonly #listFailure: LastingFailure;
  readonly #clock: Clock;
  readonly #random: () => number;
  readonly #settings: SharedInformersOptions;
  readonly #handlers = new Set<InformerHandler<T>>();
  readonly #abort = new AbortController();
  readonly #synced = Promise.withResolvers<void>();
  readonly synced = this.#synced.promise;
  #hasSynced = false;
  #running: Promise<void> | undefined;

  constructor(
    client: ApiClient,
    resource: Resource<T>,
    options: InformerOptions,
    logger: Logger,
    settings: SharedInformersOptions,
  ) {
    this.#client = client;
    this.#resource = resource;
    this.#source = `informer of ${resource.resource}`;
    this.#options = options;
    this.#logger = logger;
    this.#listFailure = new LastingFailure(logger, 30_000);
    this.#clock = settings.clock ?? systemClock;
    this.#random = settings.random ?? Math.random;
    this.#settings = settings;
    this.lister = new IndexedCache<T>();
  }

  hasSynced(): boolean {
    return this.#hasSynced;
  }

  addHandler(handler: InformerHandler<T>): () => void {
    this.#handlers.add(handler);
    for (const object of this.lister.list()) {
      this.#call(handler, () => handler.onAdd?.(object));
    }
    return () => this.#handlers.delete(handler);
  }

  addIndex(name: string, valuesOf: (object: T) => readonly string[]): void {
    this.lister.addIndex(name, valuesOf);
  }

  start(): void {
    this.#running ??= this.#run().finally(this.#client.onInformer?.(this.#resource, this.#options, this));
  }

  async stop(): Promise<void> {
    this.#abort.abort();
    await this.#running;
    this.#listFailure.clear();
    this.#synced.resolve();
  }

  #run(): Promise<void> {
    const shared = this.#client.sharedWatch?.(this.#resource, this.#options);
    return shared === undefined ? this.#listAndWatch() : this.#follow(shared);
  }

  async #follow({ informer, synced, release }: SharedWatch<T>): Promise<void> {
    const { signal } = this.#abort;
    const stopped = once(signal, 'abort');
    const selector = parseLabelSelector(this.#options.labelSelector ?? '');
    const onDelete = (object: T): void => this.#delete(object);
    const onSet = (object: T): void =>
      selector.matches(object.metadata?.labels) ? this.#set(object) : onDelete(object);
    // As with a list, no handler runs before `start` has returned.
    await Promise.resolve();
    const unsubscribe = informer.addHandler({ onAdd: onSet, onUpdate: onSet, onDelete });
    await Promise.race([synced, stopped]);
    this.#hasSynced = !signal.aborted;
    this.#synced.resolve();
    await stopped;
    unsubscribe();
    await release();
  }

  #listAndWatch(): Promise<void> {
    const { signal } = this.#abort;
    const source: ListerWatcher<T> = this.#client.listerWatcher?.(this.#resource, this.#options, this.lister) ?? {
      list: (options) => this.#client.list(this.#resource, options),
      watch: (options) => this.#client.watch(this.#resource, options),
    };
    return listAndWatch<T>({
      list: () => this.#list(source),
      watch: (resourceVersion) =>
        source.watch({
          ...this.#options,
          resourceVersion,
          allowWatchBookmarks: true,
          // The cache keeps the last state of an object that becomes unreadable.
          skipUnreadable: true,
          timeoutSeconds: Math.round(minWatchSeconds * (1 + this.#random())),
          signal,
        }),
      onSet: (object) => this.#set(object),
      onDelete: (object) => this.#delete(object),
      onProgress: () => {
        this.lastHeardAt = this.#clock.elapsed();
      },
      onError: (error, step) => this.#failed(error, step),
      backoff: this.#settings.backoff ?? retryBackoff,
      jitter: this.#random,
      clock: this.#clock,
      signal,
    });
  }

  #failed(error: unknown, step: 'list' | 'watch'): Retry {
    const fields = { resource: this.#resource.resource, err: error };
    if (step === 'watch') this.#logger.info(fields, 'watch failed; will resume from the last resource version');
    else this.#logger.warn(fields, 'list or watch failed; will retry');
    // A resource that is not served has no objects, and the check storage-readable reports those that cannot be read.
    if (step === 'list' && !isApiError(error, 'NotFound') && !isUnreadableError(error))
      this.#listFailure.failed(failureOf(`cannot list ${fields.resource}`, error));
    if (isUnreadableError(error) && this.#syncsWithoutUnreadable) this.#synced.resolve();
    return { relist: false };
  }

  get #syncsWithoutUnreadable(): boolean {
    return syncsWithoutUnreadable.has(`${this.#resource.group}/${this.#resource.resource}`);
  }

  async #list(source: ListerWatcher<T>): Promise<string> {
    const list = await source.list({
      ...this.#options,
      skipUnreadable: this.#syncsWithoutUnreadable,
      // A watch cache may answer.
      resourceVersion: '0',
    });
    this.#abort.signal.throwIfAborted();
    this.#listFailure.clear();
    await this.#replace(list.items);
    this.lastHeardAt = this.#clock.elapsed();
    this.#hasSynced = true;
    this.#synced.resolve();
    return list.metadata.resourceVersion ?? '';
  }

  /** Brings the cache to what a list says, telling handlers only of what differs. */
  async #replace(items: readonly T[]): Promise<void> {
    const keys = new Set<string>();
    await inTimeSlicesIfLong(items, (item) => {
      keys.add(keyOf(item));
      this.#set(item);
    });
    if (keys.size < this.lister.size) {
      for (const object of [...this.lister.list()]) {
        if (!keys.has(keyOf(object))) {
          this.#delete(object);
        }
      }
    }
  }

  #set(whole: T): void {
    const raw = this.#settings.transform?.(whole, this.#resource) ?? whole;
    // Items of a list may come without their type; whoever takes one from the cache can rely on it.
    const object =
      raw.kind === undefined ? { apiVersion: apiVersionOf(this.#resource), ...raw, kind: this.#resource.kind } : raw;
    const old = this.lister.set(keyOf(object), object);
    if (old === undefined) {
      for (const handler of this.#handlers) {
        this.#call(handler, () => handler.onAdd?.(object));
      }
      return;
    }
    if (old.metadata?.uid !== object.metadata?.uid) {
      // Deleted and created again, unseen in between: whoever counts by identity must see both.
      for (const handler of this.#handlers) {
        this.#call(handler, () => handler.onDelete?.(old));
        this.#call(handler, () => handler.onAdd?.(object));
      }
    } else if (old.metadata?.resourceVersion !== object.metadata?.resourceVersion) {
      for (const handler of this.#handlers) {
        this.#call(handler, () => handler.onUpdate?.(object, old));
      }
    }
  }

  #delete(object: T): void {
    const old = this.lister.delete(keyOf(object));
    if (old !== undefined) {
      for (const handler of this.#handlers) {
        this.#call(handler, () =>
          handler.onDelete?.(object.kind === undefined ? { ...object, kind: old.kind } : object),
        );
      }
    }
  }

  #call({ logger = this.#logger }: InformerHandler<T>, handle: () => void): void {
    workFor(this.#source);
    try {
      handle();
    } catch (error) {
      logger.error({ resource: this.#resource.resource, err: error }, 'informer handler failed');
      this.#settings.onHandlerError?.(this.#resource, error);
    }
  }
}

/** The methods that the set needs of an informer, whatever the type of its objects. */
interface Startable {
  readonly synced: Promise<void>;
  start(): void;
  stop(): Promise<void>;
}

class InformerSet implements SharedInformers {
  readonly #client: ApiClient;
  readonly #logger: Logger;
  readonly #settings: SharedInformersOptions;
  readonly #informers = new Map<string, Startable>();
  #stopped = false;

  constructor(client: ApiClient, logger: Logger, settings: SharedInformersOptions) {
    this.#client = client;
    this.#logger = logger;
    this.#settings = settings;
  }

  informer<T extends KubernetesObject>(resource: Resource<T>, options: InformerOptions = {}): Informer<T> {
    const key = [
      apiVersionOf(resource),
      resource.resource,
      options.namespace ?? '',
      options.labelSelector ?? '',
      options.fieldSelector ?? '',
    ].join('\n');
    const create = (): Startable => new ResourceInformer(this.#client, resource, options, this.#logger, this.#settings);
    return this.#informers.getOrInsertComputed(key, create) as ResourceInformer<T>;
  }

  async start(): Promise<void> {
    if (this.#stopped) {
      throw new Error('informers cannot start again once stopped');
    }
    const informers = [...this.#informers.values()];
    for (const informer of informers) {
      informer.start();
    }
    const { signal } = this.#settings;
    signal?.throwIfAborted();
    const synced = Promise.all(informers.map((informer) => informer.synced));
    await (signal === undefined ? synced : unlessAborted(synced, signal));
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    await Promise.all([...this.#informers.values()].map((informer) => informer.stop()));
  }
}

/**
 * Caches kept fresh by list and watch through `client`: a watch that breaks goes on from the last version seen, one whose
 * version has been compacted lists again and tells handlers the difference. Failures are retried for ever, with growing
 * and jittered delays, and logged.
 */
export function createSharedInformers(
  client: ApiClient,
  logger: Logger,
  options: SharedInformersOptions = {},
): SharedInformers {
  return new InformerSet(client, logger, options);
}
