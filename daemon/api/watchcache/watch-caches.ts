import { backgroundWork } from '../../lib/background-work.ts';
import type { Logger } from '../../lib/logger.ts';
import { every, type Periodic } from '../../lib/periodic.ts';
import { workFor } from '../../lib/thread-turns.ts';
import { guarded } from '../../lib/uncaught-errors.ts';
import type { KeyValue, Store, StoreError, WatchEvent, Watcher } from '../../store/store.ts';
import { holdBackNewWork } from '../filters/request-batch.ts';
import { memoryBudget } from '../memory-budget.ts';
import { decodeInParts } from '../registry/decode-in-parts.ts';
import { StoredObject } from '../registry/stored-object.ts';
import { textOfValue } from '../registry/stored-value.ts';
import type { ResourceDescriptor } from '../resources/resource-descriptor.ts';
import { noSuchResource } from '../status-errors.ts';
import { CacheUsage } from './cache-usage.ts';
import { OwnWrites } from './own-writes.ts';
import { PacedWatch } from './paced-watch.ts';
import { type CacheChange, ResourceCache } from './resource-cache.ts';
import { storePages } from './store-pages.ts';
import { UnreadableObject } from './unreadable-object.ts';

export const registryPrefix = '/registry/';
const registryKey = Buffer.from(registryPrefix);
const registryEnd = Buffer.from('/registry0');
const reloadDelayMs = 200;
const expireHistoryMs = 15_000;
/** How often the store is asked whether what could not be decrypted can be now. */
const decryptAgainMs = 5000;

/** How long a new cache waits for the watch to reach what it has read. */
const joinTimeoutMs = 10_000;

/** A change of a resource whose cache is not there yet. */
interface JoiningChange {
  readonly key: string;
  readonly revision: number;
  /** Undefined if the key was deleted. */
  readonly kv: KeyValue | undefined;
}

type Decoded = StoredObject | UnreadableObject;

const costOf = (object: Decoded): number => (object instanceof UnreadableObject ? 0 : object.cost);

/** Key of an object in the store, as Kubernetes lays them out. */
export function storeKey(row: ResourceDescriptor, key: string): Buffer {
  return Buffer.from(`${registryPrefix}${row.storage}/${key}`);
}

/**
 * Feeds the caches of all resources from one watch of the whole registry: one revision says how far all of them are, so
 * a read that must be fresh waits for nothing when only other resources changed.
 */
export class WatchCaches {
  readonly #store: Store;
  readonly #logger: Logger;
  readonly #byStorage = new Map<string, ResourceCache>();
  /** Caches that are being filled while the server runs, with the changes seen meanwhile. */
  readonly #joining = new Map<string, JoiningChange[]>();
  #loads = 0;
  /** The events of the current watch of the store. */
  #paced: PacedWatch | undefined;
  #watcher: Watcher | undefined;
  #revision = 0;
  #stopped = false;
  #loaded = false;
  #reloadTimer: NodeJS.Timeout | undefined;
  readonly #waiters: { readonly revision: number; readonly resolve: () => void }[] = [];
  readonly ownWrites: OwnWrites = new OwnWrites();
  readonly usage: CacheUsage;
  #expiryTimer: Periodic | undefined;
  #decryptTimer: Periodic | undefined;

  constructor(store: Store, rows: readonly ResourceDescriptor[], logger: Logger, usage: CacheUsage = new CacheUsage()) {
    this.usage = usage;
    this.#store = store;
    this.#logger = logger;
    for (const row of rows) {
      if (row.stored !== undefined) continue;
      if (this.#byStorage.has(row.storage)) throw new Error(`two resources are stored as ${row.storage}`);
      this.#byStorage.set(row.storage, new ResourceCache(row, usage));
    }
  }

  /** Everything up to this revision of the store is in the caches. */
  get revision(): number {
    return this.#revision;
  }

  get ready(): boolean {
    return this.#loaded;
  }

  caches(): ResourceCache[] {
    return [...this.#byStorage.values()];
  }

  unreadable(): UnreadableObject[] {
    return this.usage.unreadableCount === 0 ? [] : this.caches().flatMap((cache) => cache.unreadable);
  }

  /** The cache that serves `row`, which may be another version of the stored kind. */
  cacheOf(row: ResourceDescriptor): ResourceCache {
    const cache = this.#byStorage.get(row.storage);
    // A custom resource may be withdrawn while a request for it is in flight.
    if (cache === undefined) throw noSuchResource();
    return cache;
  }

  /**
   * Adds the cache of a resource that is served from now on, in place of one that its storage may have had: watches of
   * that one end. `install` runs at the moment the cache is there.
   */
  async addRow(row: ResourceDescriptor, install: () => void): Promise<void> {
    const { storage } = row;
    for (;;) {
      const changes: JoiningChange[] = [];
      this.#joining.set(storage, changes);
      const loads = this.#loads;
      const { objects, revision } = await this.#readAll(row);
      await this.waitFor(revision, joinTimeoutMs);
      if (this.#stopped) return;
      if (this.#loads !== loads || this.#revision < revision || this.#joining.get(storage) !== changes) continue;
      this.#joining.delete(storage);
      const cache = new ResourceCache(row, this.usage);
      cache.load(objects, revision);
      const later = changes.filter((change) => change.revision > revision);
      cache.apply(
        later.map(({ key, revision: at, kv }) => ({ key, revision: at, object: kv && this.#decode(row, key, kv) })),
        performance.now(),
      );
      const before = this.#byStorage.get(storage);
      this.#byStorage.set(storage, cache);
      install();
      before?.load([], this.#revision);
      return;
    }
  }

  /** Ends the watches of a resource and forgets its objects. */
  removeRow(storage: string): void {
    this.#joining.delete(storage);
    const cache = this.#byStorage.get(storage);
    this.#byStorage.delete(storage);
    cache?.load([], this.#revision);
  }

  async #readAll(row: ResourceDescriptor): Promise<{ objects: Decoded[]; revision: number }> {
    const prefix = storeKey(row, '');
    const objects: Decoded[] = [];
    let revision = 0;
    let heldBytes = this.usage.storedBytes;
    for await (const page of storePages(this.#store, prefix, Buffer.from(`${prefix.toString().slice(0, -1)}0`))) {
      revision = page.revision;
      for (const kv of page.kvs) {
        const object = this.#decode(row, kv.key.toString('utf8', prefix.length), kv, heldBytes);
        heldBytes += costOf(object);
        objects.push(object);
      }
    }
    return { objects, revision };
  }

  async start(): Promise<void> {
    await this.#load();
    this.#decryptTimer = every(decryptAgainMs, { logger: this.#logger }, () => this.decryptAgain());
    this.#expiryTimer = every(expireHistoryMs, { logger: this.#logger }, () => {
      for (const cache of this.caches()) cache.expireHistory(performance.now());
    });
  }

  /** Loads the caches again if a key that was missing is back. One object is tried for each missing key. */
  async decryptAgain(): Promise<void> {
    const encrypted = this.unreadable().filter(({ isEncrypted }) => isEncrypted);
    try {
      for (const { row, key } of new Map(encrypted.map((object) => [object.reason, object])).values()) {
        const [kv] = (await this.#store.range({ key: storeKey(row, key), serializable: true })).kvs;
        if (this.#stopped || !this.#loaded) return;
        if (kv === undefined || decodeKeyValue(row, key, kv) instanceof UnreadableObject) continue;
        this.#logger.info('an encryption key is available again; reloading the watch caches');
        this.#reload();
        return;
      }
    } catch (error) {
      this.#logger.warn({ err: error }, 'cannot read encrypted objects again');
    }
  }

  stop(): void {
    this.#stopped = true;
    clearTimeout(this.#reloadTimer);
    void this.#decryptTimer?.stop();
    void this.#expiryTimer?.stop();
    this.#paced?.stop();
    this.#watcher?.cancel();
  }

  /** Resolves when the events that the store has reported so far are in the caches. Undefined: they are. */
  backlog(): Promise<void> | undefined {
    return this.#paced?.backlog();
  }

  /** Resolves true once the caches have seen `revision`, false after `timeoutMs`. */
  waitFor(revision: number, timeoutMs: number): Promise<boolean> | true {
    if (this.#revision >= revision && this.#loaded) return true;
    this.#watcher?.requestProgress();
    return new Promise((resolve) => {
      const waiter = {
        revision,
        resolve: () => {
          clearTimeout(timer);
          resolve(true);
        },
      };
      const timer = setTimeout(() => {
        const index = this.#waiters.indexOf(waiter);
        if (index !== -1) this.#waiters.splice(index, 1);
        resolve(false);
      }, timeoutMs);
      this.#waiters.push(waiter);
    });
  }

  async #load(): Promise<void> {
    const byCache = new Map<ResourceCache, Decoded[]>(this.caches().map((cache) => [cache, []]));
    let revision = 0;
    let heldBytes = 0;
    for await (const page of storePages(this.#store, registryKey, registryEnd)) {
      workFor('watch cache');
      revision = page.revision;
      for (const kv of page.kvs) {
        const place = this.#place(kv.key);
        if (place === undefined) continue;
        const { cache, key } = place;
        // An unchanged object is reused, so that a reload does not hold it twice.
        const cached = cache.get(key);
        const isSame = cached?.revision === kv.modRevision;
        const object = isSame ? cached : this.#decode(cache.row, key, kv, heldBytes);
        heldBytes += costOf(object);
        byCache.get(cache)?.push(object);
      }
    }
    this.ownWrites.clear();
    this.#loads++;
    this.#revision = revision;
    for (const [cache, objects] of byCache) {
      if (this.#byStorage.get(cache.row.storage) === cache) cache.load(objects, revision);
    }
    this.#paced?.stop();
    const paced = new PacedWatch({
      onEvents: (events, seen) => this.#onEvents(events, seen),
      onProgress: (seen) => this.#advance(seen),
      onBehind: holdBackNewWork,
      onError: (error) => {
        this.#logger.error({ err: error }, 'cannot apply changes of the store; reloading the watch caches');
        this.#reload();
      },
    });
    this.#paced = paced;
    const watcher = await this.#store.watch(
      { key: registryKey, rangeEnd: registryEnd, startRevision: revision + 1, progressNotify: true },
      {
        onEvents: (events, seen) => paced.push(events, seen),
        onProgress: (seen) => paced.push([], seen),
        onCancel: (reason) => paced === this.#paced && this.#onCancel(reason),
      },
    );
    if (this.#stopped || paced !== this.#paced) return watcher.cancel();
    this.#watcher = watcher;
    this.#loaded = true;
    this.#advance(revision);
  }

  #onEvents(events: readonly WatchEvent[], seen: number): void {
    workFor('watch cache');
    const changes = new Map<ResourceCache, CacheChange[]>();
    for (const event of events) {
      if (this.#joining.size > 0) this.#noteJoining(event);
      const place = this.#place(event.kv.key);
      if (place === undefined) continue;
      const list = changes.getOrInsert(place.cache, []);
      const revision = event.kv.modRevision;
      const gone = event.type === 'delete';
      const { row } = place.cache;
      const object = gone
        ? undefined
        : (this.ownWrites.reported(row, place.key, event.kv) ?? this.#decodeChange(place.cache, place.key, event.kv));
      list.push({ key: place.key, revision, object });
    }
    const now = performance.now();
    this.#revision = Math.max(this.#revision, seen);
    for (const [cache, list] of changes) cache.apply(list, now);
    while (this.usage.historyBytes > memoryBudget.history) {
      const longest = this.caches().reduce((one, other) => (other.historyBytes > one.historyBytes ? other : one));
      // Somewhat more than needed, so that the next writes do not search again.
      longest.dropHistory(memoryBudget.history / 32);
    }
    this.#advance(seen);
  }

  #noteJoining(event: WatchEvent): void {
    const text = event.kv.key.toString('utf8', registryPrefix.length);
    for (const [storage, changes] of this.#joining) {
      if (!text.startsWith(`${storage}/`)) continue;
      const key = text.slice(storage.length + 1);
      changes.push({ key, revision: event.kv.modRevision, kv: event.type === 'delete' ? undefined : event.kv });
    }
  }

  /** Decodes another server's write. Without listeners nobody needs the object yet, so it is only checked to be JSON. */
  #decodeChange(cache: ResourceCache, key: string, kv: KeyValue): Decoded {
    const { row } = cache;
    if (row.storage === 'pods') backgroundWork.noteSharedLoad();
    const isInParts = row.reusesParts !== undefined && cache.hasListeners && !this.usage.isOverloaded;
    return (isInParts ? decodeInParts(row, key, kv, cache.get(key)) : undefined) ?? this.#decode(row, key, kv);
  }

  /** `heldBytes`: how much is in memory before this object. */
  #decode(row: ResourceDescriptor, key: string, kv: KeyValue, heldBytes: number = this.usage.storedBytes): Decoded {
    const object = decodeKeyValue(row, key, kv);
    if (object instanceof UnreadableObject) this.#logger.error({ key: kv.key.toString() }, object.description);
    else if (heldBytes > this.usage.overloadBytes) object.pack();
    return object;
  }

  #advance(revision: number): void {
    if (revision > this.#revision) this.#revision = revision;
    for (let i = this.#waiters.length - 1; i >= 0; i--) {
      const waiter = this.#waiters[i]!;
      if (waiter.revision <= this.#revision) {
        this.#waiters.splice(i, 1);
        waiter.resolve();
      }
    }
  }

  #onCancel(reason: StoreError | undefined): void {
    this.#watcher = undefined;
    if (this.#stopped) return;
    this.#logger.warn({ err: reason }, 'the watch of the store ended; reloading the watch caches');
    this.#reload();
  }

  #reload(): void {
    this.#loaded = false;
    this.#paced?.stop();
    this.#paced = undefined;
    this.#watcher?.cancel();
    this.#watcher = undefined;
    this.#scheduleReload(0);
  }

  #scheduleReload(delayMs: number): void {
    this.#reloadTimer = setTimeout(
      guarded(this.#logger, () => {
        if (this.#stopped) return;
        this.#load().catch((error: unknown) => {
          this.#logger.error({ err: error }, 'cannot load the watch caches from the store; will retry');
          this.#scheduleReload(Math.min(5000, Math.max(reloadDelayMs, delayMs * 2)));
        });
      }),
      delayMs,
    );
  }

  /** Which cache a store key belongs to: `pods/ns/name`, `services/specs/ns/name`, `example.com/widgets/ns/name`. */
  #place(storeKeyBytes: Buffer): { cache: ResourceCache; key: string } | undefined {
    const text = storeKeyBytes.toString('utf8', registryPrefix.length);
    const first = text.indexOf('/');
    if (first === -1) return undefined;
    const second = text.indexOf('/', first + 1);
    if (second !== -1) {
      const cache = this.#byStorage.get(text.slice(0, second));
      if (cache !== undefined) return { cache, key: text.slice(second + 1) };
    }
    const cache = this.#byStorage.get(text.slice(0, first));
    return cache === undefined ? undefined : { cache, key: text.slice(first + 1) };
  }
}

export function decodeKeyValue(row: ResourceDescriptor, key: string, { value, modRevision }: KeyValue): Decoded {
  const text = textOfValue(row, value);
  return text === undefined
    ? new UnreadableObject(row, key, modRevision, value)
    : StoredObject.fromStore(row, key, modRevision, text);
}
