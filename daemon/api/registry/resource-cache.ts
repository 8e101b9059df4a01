import type { ResourceRow } from '../resources/resource-row.ts';
import { SortedObjects } from './sorted-objects.ts';
import type { StoredObject } from './stored-object.ts';

/** One change of one object, as the history keeps it and watchers are told of it. */
export interface CacheEvent {
  readonly type: 'ADDED' | 'MODIFIED' | 'DELETED';
  /** For a deletion: the last state, at the revision of the deletion. */
  readonly object: StoredObject;
  readonly previous?: StoredObject;
  readonly revision: number;
  readonly time: number;
  /** Of the text that only the history still holds. */
  readonly bytes: number;
}

export type CacheListener = (events: readonly CacheEvent[]) => void;

/** History younger than this is kept while there are no more than `maxHistory` events; `minHistory` are kept however old. */
const freshMs = 75_000;
const minHistory = 1024;
const maxHistory = 50_000;
/** Whatever their number: one large object that is written again and again would fill any heap. */
export const maxHistoryBytes = 64 * 2 ** 20;

/**
 * Every object of one stored resource in memory, in key order, with the recent changes: what reads, lists and watches
 * are answered from. Fed by the `CacheHub`.
 */
export class ResourceCache {
  readonly row: ResourceRow;
  readonly #byKey = new Map<string, StoredObject>();
  readonly #sorted = new SortedObjects();
  /** Undefined before `#historyStart`. */
  #history: (CacheEvent | undefined)[] = [];
  #historyBytes = 0;
  #historyStart = 0;
  /** Every change after this revision is in the history. */
  #historyFloor = 0;
  readonly #listeners = new Set<CacheListener>();
  readonly #resetListeners = new Set<() => void>();
  /** Bumped by each change: memoised list bodies hold as long as it stands. */
  generation = 0;

  constructor(row: ResourceRow) {
    this.row = row;
  }

  get size(): number {
    return this.#sorted.size;
  }

  /** The first revision that a watch can no longer start before. */
  get historyFloor(): number {
    return this.#historyFloor;
  }

  /** Revision of the last change: what is here is also the state at every later revision the hub has seen. */
  get lastRevision(): number {
    return this.#history[this.#history.length - 1]?.revision ?? this.#historyFloor;
  }

  get(key: string): StoredObject | undefined {
    return this.#byKey.get(key);
  }

  /** Objects in key order, all or of one namespace. The array is a copy for the caller. */
  list(namespace: string): StoredObject[] {
    // Admission asks for webhooks, policies and quotas at every write, and there are often none.
    if (this.size === 0) return [];
    // '0' follows '/'
    return namespace === '' ? this.#sorted.all() : this.#sorted.between(`${namespace}/`, `${namespace}0`);
  }

  /** Changes after `revision` in order, or undefined when the history does not reach back that far. */
  since(revision: number): CacheEvent[] | undefined {
    if (revision < this.#historyFloor) return undefined;
    let low = this.#historyStart;
    let high = this.#history.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#history[middle]!.revision <= revision) low = middle + 1;
      else high = middle;
    }
    return this.#history.slice(low) as CacheEvent[];
  }

  subscribe(listener: CacheListener): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** `listener` runs when the cache was loaded anew and events may have been missed: watches must end. */
  onReset(listener: () => void): () => void {
    this.#resetListeners.add(listener);
    return () => this.#resetListeners.delete(listener);
  }

  get watcherCount(): number {
    return this.#listeners.size;
  }

  /** Replaces everything by what the store held at `revision`; `objects` in key order. */
  load(objects: StoredObject[], revision: number): void {
    this.#byKey.clear();
    for (const object of objects) {
      this.#byKey.set(object.key, object);
    }
    this.#sorted.load(objects);
    this.#history = [];
    this.#historyBytes = 0;
    this.#historyStart = 0;
    this.#historyFloor = revision;
    this.generation++;
    for (const listener of [...this.#resetListeners]) listener();
  }

  /** Applies changes (of whole revisions, in order) and tells the listeners. `object` undefined: deleted. */
  apply(changes: readonly { key: string; revision: number; object: StoredObject | undefined }[], now: number): void {
    const events: CacheEvent[] = [];
    for (const { key, revision, object } of changes) {
      const previous = this.#byKey.get(key);
      const bytes = previous?.size ?? 0;
      this.#historyBytes += bytes;
      if (object !== undefined) {
        this.#byKey.set(key, object);
        this.#sorted.put(object);
        events.push({
          type: previous === undefined ? 'ADDED' : 'MODIFIED',
          object,
          previous,
          revision,
          time: now,
          bytes,
        });
      } else if (previous !== undefined) {
        this.#byKey.delete(key);
        this.#sorted.remove(key);
        events.push({ type: 'DELETED', object: previous.withRevision(revision), previous, revision, time: now, bytes });
      }
    }
    if (events.length === 0) return;
    this.generation++;
    for (const event of events) this.#history.push(event);
    this.#trim(now);
    for (const listener of [...this.#listeners]) listener(events);
  }

  #trim(now: number): void {
    for (;;) {
      const length = this.#history.length - this.#historyStart;
      const oldest = this.#history[this.#historyStart];
      if (oldest === undefined) break;
      const isWanted = length <= minHistory || (length <= maxHistory && oldest.time > now - freshMs);
      if (isWanted && this.#historyBytes <= maxHistoryBytes) break;
      // Never between two changes of one revision.
      const revision = oldest.revision;
      while (this.#history[this.#historyStart]?.revision === revision) {
        this.#historyBytes -= this.#history[this.#historyStart]!.bytes;
        this.#history[this.#historyStart++] = undefined;
      }
      this.#historyFloor = revision;
    }
    if (this.#historyStart > 4096 && this.#historyStart * 2 > this.#history.length) {
      this.#history = this.#history.slice(this.#historyStart);
      this.#historyStart = 0;
    }
  }
}
