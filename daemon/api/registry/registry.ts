import { isApiError } from '../../apimachinery/api-error.ts';
import type { KubernetesObject, Resource } from '../../apimachinery/resource.ts';
import type { Logger } from '../../lib/logger.ts';
import type { Store } from '../../store/store.ts';
import type { AdmissionChain } from '../admission/admission.ts';
import { joinRequestBatch } from '../filters/request-batch.ts';
import { memoryBudget } from '../memory-budget.ts';
import { NetworkViews } from '../network-view/network-views.ts';
import type { ResourceDescriptor } from '../resources/resource-descriptor.ts';
import { CacheUsage } from '../watchcache/cache-usage.ts';
import { ReadBarrier } from '../watchcache/read-barrier.ts';
import { WatchCaches } from '../watchcache/watch-caches.ts';
import { Watches } from '../watchcache/watches.ts';
import { Contention } from './contention.ts';
import { Deletion } from './deletion.ts';
import type { DeleteRequest } from './deletion-plan.ts';
import { EventLeases } from './event-leases.ts';
import { ObjectStore } from './object-store.ts';
import { type ListPage, type ListQuery, Reads } from './reads.ts';
import { Reservations } from './reservations.ts';
import { StorageLimit } from './storage-limit.ts';
import { StoreQuota } from './store-quota.ts';
import type { TrackFields, WriteRequest } from './write-request.ts';
import { Writes } from './writes.ts';

const deleteWorkers = 8;

/** All resources over the store: reads and watches from the caches, writes through admission. Knows nothing of HTTP. */
export class Registry {
  #rows: readonly ResourceDescriptor[];
  readonly store: Store;
  readonly hub: WatchCaches;
  readonly limit: StorageLimit;
  readonly objects: ObjectStore;
  readonly reads: Reads;
  readonly watches: Watches;
  readonly networkViews: NetworkViews;
  readonly reservations: Reservations;
  readonly writes: Writes;
  readonly deletion: Deletion;
  readonly admission: AdmissionChain;
  /** The descriptors by resource name alone. Scanning the few matches is cheaper than building a three-part key. */
  #index: ReadonlyMap<string, readonly ResourceDescriptor[]>;

  constructor(options: {
    readonly store: Store;
    readonly rows: readonly ResourceDescriptor[];
    readonly admission: AdmissionChain;
    readonly track?: TrackFields;
    readonly maxStoredBytes: number;
    readonly logger: Logger;
  }) {
    const { store, rows, admission, maxStoredBytes, logger } = options;
    this.#rows = rows;
    this.store = store;
    this.admission = admission;
    // A limit that the administrator has raised holds with its reserves, whatever the heap.
    this.hub = new WatchCaches(
      store,
      rows,
      logger,
      new CacheUsage(Math.max(memoryBudget.overload, 2 * maxStoredBytes)),
    );
    this.limit = new StorageLimit(this.hub, maxStoredBytes, new StoreQuota(store, logger), logger);
    this.objects = new ObjectStore(store, this.hub, this.limit);
    this.reads = new Reads(store, this.hub, new ReadBarrier(store));
    this.watches = new Watches(this.hub, this.reads, logger);
    this.networkViews = new NetworkViews(this.hub, logger);
    this.reservations = new Reservations((revision) => this.hub.waitFor(revision, 10_000));
    const parts = {
      objects: this.objects,
      admission,
      contention: new Contention(),
      eventLeases: new EventLeases(store),
      reservations: this.reservations,
      track: options.track,
    };
    this.writes = new Writes(parts);
    this.deletion = new Deletion(parts);
    this.#index = byResource(rows);
  }

  /** Every row that is served now. */
  get rows(): readonly ResourceDescriptor[] {
    return this.#rows;
  }

  /**
   * Serves a custom resource from now on, in place of the rows its storage had: `storage` is the row that is stored,
   * `served` those that requests may name.
   */
  async install(storage: ResourceDescriptor, served: readonly ResourceDescriptor[]): Promise<void> {
    await this.hub.addRow(storage, () => this.#replaceRows(storage.storage, served));
  }

  /** Serves a custom resource no longer. */
  withdraw(storage: string): void {
    this.#replaceRows(storage, []);
    this.hub.removeRow(storage);
  }

  #replaceRows(storage: string, served: readonly ResourceDescriptor[]): void {
    this.#rows = [...this.#rows.filter((row) => row.storage !== storage), ...served];
    this.#index = byResource(this.#rows);
  }

  row(group: string, version: string, resource: string): ResourceDescriptor | undefined {
    return this.#index.get(resource)?.find(({ handle }) => handle.group === group && handle.version === version);
  }

  /** The row of a resource that must be there. */
  require(group: string, version: string, resource: string): ResourceDescriptor {
    const row = this.row(group, version, resource);
    if (row === undefined) throw new Error(`the resource table has no ${group}/${version}/${resource}`);
    return row;
  }

  /** A built-in resource's objects as this server's cache has them, in one namespace or in all. They must not be changed. */
  allCached<T extends KubernetesObject>({ group, version, resource }: Resource<T>, namespace = ''): T[] {
    const cache = this.hub.cacheOf(this.require(group, version, resource));
    return cache.list(namespace).map(({ object }) => object as T);
  }

  /** One of those objects, by `<namespace>/<name>` or by its name alone. */
  cached<T extends KubernetesObject>({ group, version, resource }: Resource<T>, key: string): T | undefined {
    return this.objects.cached(this.require(group, version, resource), key)?.object as T | undefined;
  }

  /**
   * Deletes all that a list selects; what is gone in the meantime does not matter. Returns the list as it was.
   * `turn` is awaited before each deletion: one that is already pending waits for no I/O, and thousands in a row would hold the thread.
   */
  async deleteCollection(
    query: ListQuery,
    options: DeleteRequest,
    write: WriteRequest,
    turn: () => Promise<void> = joinRequestBatch,
  ): Promise<ListPage> {
    const page = await this.reads.list(query);
    await this.deleteListed(query, page, () => options, write, turn);
    return page;
  }

  /** The second half of `deleteCollection`: deletes the items that `query` has returned. */
  async deleteListed(
    query: ListQuery,
    { items }: ListPage,
    optionsFor: (item: ListPage['items'][number]) => DeleteRequest,
    write: WriteRequest,
    turn: () => Promise<void> = joinRequestBatch,
  ): Promise<void> {
    const isCacheFresh = !query.resourceVersion && !query.continue;
    let next = 0;
    const worker = async (): Promise<void> => {
      while (next < items.length) {
        const item = items[next++]!;
        await turn();
        await this.deletion
          .delete(query.selection.row, item.namespace, item.name, optionsFor(item), write, isCacheFresh)
          .catch((error: unknown) => {
            if (!isApiError(error, 'NotFound')) throw error;
          });
      }
    };
    await Promise.all(Array.from({ length: Math.min(deleteWorkers, items.length) }, worker));
  }
}

function byResource(rows: readonly ResourceDescriptor[]): Map<string, ResourceDescriptor[]> {
  const index = new Map<string, ResourceDescriptor[]>();
  for (const row of rows) index.getOrInsert(row.handle.resource, []).push(row);
  return index;
}
