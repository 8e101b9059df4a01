import { Mutex } from '../../lib/mutex.ts';
import { workFor } from '../../lib/thread-turns.ts';
import { inTimeSlices, TimeSlices } from '../../lib/time-slices.ts';
import type { Store } from '../../store/store.ts';
import { StoreError } from '../../store/store.ts';
import { missingObjectAdvice } from '../k3s-advice.ts';
import type { FieldError, ResourceDescriptor } from '../resources/resource-descriptor.ts';
import {
  badRequest,
  expired,
  invalid,
  notFound,
  timeout,
  tooLargeResourceVersion,
  unexplained,
} from '../status-errors.ts';
import type { ReadBarrier } from '../watchcache/read-barrier.ts';
import type { ResourceCache } from '../watchcache/resource-cache.ts';
import { storePages } from '../watchcache/store-pages.ts';
import { UnreadableObject } from '../watchcache/unreadable-object.ts';
import { decodeKeyValue, registryPrefix, storeKey, type WatchCaches } from '../watchcache/watch-caches.ts';
import { type ContinueToken, decodeContinue, encodeContinue, justAfter } from './continue-token.ts';
import { hasSelectors, looksAtConverted, maySelect, type Selection, selects } from './selection.ts';
import { cacheKey, type StoredObject, viewOf, viewsOf } from './stored-object.ts';

export interface ListQuery {
  readonly selection: Selection;
  readonly resourceVersion?: string;
  readonly resourceVersionMatch?: string;
  readonly limit?: number;
  readonly continue?: string;
  /** Leaves out what cannot be read, instead of failing. */
  readonly skipUnreadable?: boolean;
  /** A list of a past revision expires once an object in it has been replaced or deleted. */
  readonly onlyPresent?: boolean;
}

export interface ListPage {
  readonly row: ResourceDescriptor;
  readonly items: readonly StoredObject[];
  readonly revision: number;
  readonly continue?: string;
  readonly remaining?: number;
  /** The shard that the items were selected by. */
  readonly shardSelector?: string | undefined;
}

/** How long a read waits for the caches to reach the revision it asks for. */
const catchUpMs = 3000;
/** A page of a past revision ends early once it holds so much text that is not in the caches. */
const pastPageBytes = 4 * 2 ** 20;

/** GET and LIST: from the caches where that is correct, else from the store's past revisions. */
export class Reads {
  readonly #store: Store;
  readonly #hub: WatchCaches;
  readonly #barrier: ReadBarrier;
  /** Lists of past revisions read the store one after the other: each holds a page of values while it does. */
  readonly #pastLists = new Mutex();

  constructor(store: Store, hub: WatchCaches, barrier: ReadBarrier) {
    this.#store = store;
    this.#hub = hub;
    this.#barrier = barrier;
  }

  async get(row: ResourceDescriptor, namespace: string, name: string, resourceVersion?: string): Promise<StoredObject> {
    const key = cacheKey(namespace, name);
    if (resourceVersion) {
      parseRevision(resourceVersion, (problem) =>
        invalid({ group: row.handle.group, kind: row.handle.resource }, name, [problem]),
      );
      await this.reach(resourceVersion);
    } else {
      const revision = await this.#barrier.revision();
      if (this.#hub.revision < revision && !(await this.#isCached(row, key, revision))) await this.#catchUp(revision);
    }
    const cache = this.#hub.cacheOf(row);
    const stored = cache.get(key);
    if (stored === undefined)
      throw (
        cache.unreadableAt(key)?.error() ??
        notFound(row.handle, name, missingObjectAdvice(row.handle.resource, namespace, name))
      );
    return viewOf(stored, row);
  }

  async list(query: ListQuery): Promise<ListPage> {
    const { selection } = query;
    // A list with `resourceVersion=0` ignores the limit, because it is served from the cache.
    const limit = query.resourceVersion === '0' ? 0 : Math.max(query.limit ?? 0, 0);
    const match = query.resourceVersionMatch ?? '';
    const cache = this.#hub.cacheOf(selection.row);
    if (query.continue) {
      const token = decodeContinue(query.continue);
      if ((query.resourceVersion ?? '0') !== '0' && query.resourceVersion !== '') {
        throw badRequest('specifying resource version is not allowed when using continue');
      }
      const revision = token.revision > 0 ? token.revision : await this.#fresh();
      return this.#listAt(cache, query, revision, limit, token);
    }
    const asked = parseRevision(query.resourceVersion, (problem) =>
      badRequest(`invalid resource version: ${inWords(problem)}`),
    );
    // Without a word of how to match, the pages of a list are those of the revision that is named.
    const isPaged = limit > 0 && (query.resourceVersion ?? '0') !== '0' && query.resourceVersion !== '';
    if (match === 'Exact' || (match === '' && isPaged)) {
      if (asked > this.#hub.revision) await this.reach(query.resourceVersion);
      return this.#listAt(cache, query, asked, limit, undefined);
    }
    await this.reach(query.resourceVersion);
    const { revision } = this.#hub;
    if (query.skipUnreadable !== true) requireReadable(cache, selection);
    return this.#page(selection, await this.#fromCache(cache, selection), revision, limit, '');
  }

  /** Waits until the caches are as new as the caller demands. */
  async reach(resourceVersion: string | undefined): Promise<void> {
    if (resourceVersion === undefined || resourceVersion === '') {
      await this.#fresh();
      return;
    }
    const revision = parseRevision(resourceVersion);
    if (revision > this.#hub.revision && !(await this.#hub.waitFor(revision, catchUpMs))) {
      throw tooLargeResourceVersion(revision, this.#hub.revision);
    }
  }

  /** Makes the caches as new as the store was at the time of the call. */
  async #fresh(): Promise<number> {
    const revision = await this.#barrier.revision();
    if (this.#hub.revision < revision) await this.#catchUp(revision);
    return this.#hub.revision;
  }

  async #catchUp(revision: number): Promise<void> {
    if (!(await this.#hub.waitFor(revision, catchUpMs))) {
      throw timeout('the caches did not catch up with the store in time', 1);
    }
  }

  /** Whether the cache has the object as it was at `revision`, or newer. On a busy server it is always behind with other objects. */
  async #isCached(row: ResourceDescriptor, key: string, revision: number): Promise<boolean> {
    const request = { key: storeKey(this.#hub.cacheOf(row).row, key), keysOnly: true, serializable: true };
    const { kvs, revision: readAt } = await this.#store.range(request);
    const cached = this.#hub.cacheOf(row).get(key);
    return readAt >= revision && cached !== undefined && cached.revision === kvs[0]?.modRevision;
  }

  /** Returns the selected objects from the cache, as of the time of the call. */
  async #fromCache(cache: ResourceCache, selection: Selection): Promise<StoredObject[]> {
    workFor(`list ${selection.row.handle.resource}`);
    if (selection.name !== undefined && (selection.namespace !== '' || !selection.row.handle.namespaced)) {
      const one = cache.get(cacheKey(selection.namespace, selection.name));
      if (one !== undefined && looksAtConverted(selection)) await viewsOf([one], selection.row);
      return one !== undefined && selects(selection, one) ? [one] : [];
    }
    const all = cache.list(selection.namespace);
    if (!hasSelectors(selection)) return all;
    if (looksAtConverted(selection)) await viewsOf(all, selection.row);
    const selected: StoredObject[] = [];
    await inTimeSlices(all, (stored) => {
      if (selects(selection, stored)) selected.push(stored);
    });
    return selected;
  }

  async #page(
    selection: Selection,
    selected: readonly StoredObject[],
    revision: number,
    limit: number,
    start: string,
  ): Promise<ListPage> {
    const below = selection.namespace === '' ? '' : `${selection.namespace}/`;
    const from = start === '' ? 0 : firstFrom(selected, below + start);
    const to = limit > 0 ? Math.min(selected.length, from + limit) : selected.length;
    const items = from === 0 && to === selected.length ? selected : selected.slice(from, to);
    const { row } = selection;
    const viewed = await viewsOf(items, row);
    const page = { row, items: viewed, revision, shardSelector: selection.shard?.selector };
    if (to === selected.length) return page;
    return {
      ...page,
      continue: encodeContinue({ revision, start: justAfter(selected[to - 1]!.key.slice(below.length)) }),
      // As in Kubernetes, the remaining items are not counted for a list with a selector.
      ...(hasSelectors(selection) ? {} : { remaining: selected.length - to }),
    };
  }

  /** A list as the store stood at `revision`, which may be in the past. */
  async #listAt(
    cache: ResourceCache,
    { selection, onlyPresent }: ListQuery,
    revision: number,
    limit: number,
    token: ContinueToken | undefined,
  ): Promise<ListPage> {
    const tooOld = (): Error =>
      token === undefined ? expired('The resourceVersion for the provided list is too old.') : expiredContinue(token);
    try {
      // The cache cannot tell whether a past revision has been compacted; any read of the store at that revision does.
      if (revision < this.#hub.revision && cache.lastRevision <= revision)
        await this.#store.range({ key: Buffer.from(registryPrefix), revision, keysOnly: true });
      if (revision <= this.#hub.revision && cache.lastRevision <= revision) {
        requireReadable(cache, selection);
        return await this.#page(
          selection,
          await this.#fromCache(cache, selection),
          revision,
          limit,
          token?.start ?? '',
        );
      }
      const page = await this.#pastLists.run(() => this.#listFromStore(cache, selection, revision, limit, token));
      // A page that another server has begun may be newer than this cache.
      const isPast = (item: StoredObject): boolean => item.revision <= this.#hub.revision && !cache.holds(item);
      if (onlyPresent && page.items.some(isPast)) throw tooOld();
      return page;
    } catch (error) {
      if (!(error instanceof StoreError)) throw error;
      if (error.code === 'compacted') throw tooOld();
      if (error.code === 'future_revision') throw tooLargeResourceVersion(revision, this.#hub.revision);
      throw error;
    }
  }

  async #listFromStore(
    cache: ResourceCache,
    selection: Selection,
    revision: number,
    limit: number,
    token: ContinueToken | undefined,
  ): Promise<ListPage> {
    const prefix = `${registryPrefix}${cache.row.storage}/${selection.namespace === '' ? '' : `${selection.namespace}/`}`;
    const rangeEnd = Buffer.from(`${prefix.slice(0, -1)}0`);
    const first = Buffer.from(prefix + (token?.start ?? ''));
    const cut = registryPrefix.length + cache.row.storage.length + 1;
    const selected: StoredObject[] = [];
    let count = 0;
    let copiedBytes = 0;
    let pageLength = limit;
    for await (const page of storePages(this.#store, first, rangeEnd, revision)) {
      workFor(`list ${selection.row.handle.resource}`);
      if (count === 0) count = page.count;
      const states = page.kvs.flatMap((kv) => {
        const key = kv.key.toString('utf8', cut);
        const cached = cache.get(key);
        const state = cached?.revision === kv.modRevision ? cached : decodeKeyValue(cache.row, key, kv);
        if (!(state instanceof UnreadableObject)) return [state];
        if (maySelect(selection, state)) throw state.error();
        return [];
      });
      if (looksAtConverted(selection)) await viewsOf(states, selection.row);
      const slices = new TimeSlices();
      for (const stored of states) {
        if (slices.isOver()) await slices.yield();
        if (!selects(selection, stored)) continue;
        selected.push(stored);
        if (limit > 0 && selected.length > pageLength) break;
        if (stored !== cache.get(stored.key)) copiedBytes += stored.size;
        if (copiedBytes <= pastPageBytes) continue;
        if (limit > 0) pageLength = selected.length;
        else if (stored !== cache.get(stored.key)) stored.pack();
      }
      if (limit > 0 && selected.length > pageLength) break;
    }
    const result = await this.#page(selection, selected, revision, pageLength, '');
    return result.remaining === undefined ? result : { ...result, remaining: count - pageLength };
  }
}

/** Fails with 500 when the selection may hold an object that cannot be read. */
export function requireReadable(cache: ResourceCache, { namespace, name }: Selection): void {
  const unreadable = cache.unreadableIn(namespace, name);
  if (unreadable !== undefined) throw unreadable.error();
}

function firstFrom(sorted: readonly StoredObject[], key: string): number {
  let low = 0;
  let high = sorted.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (sorted[middle]!.key < key) low = middle + 1;
    else high = middle;
  }
  return low;
}

function expiredContinue(token: ContinueToken): Error {
  const error = expired(
    'The provided continue parameter is too old to display a consistent list result. You can start a new list without ' +
      'the continue parameter, or use the continue token in this response to retrieve the remainder of the results. ' +
      'Continuing with the provided token results in an inconsistent list - objects that were created, modified, or ' +
      'deleted between the time the first chunk was returned and now may show up in the list.',
  );
  error.status.metadata = { continue: encodeContinue({ revision: -1, start: token.start }) };
  return error;
}

const inWords = ({ field, detail }: FieldError): string => `${field}: ${detail}`;

/** A resourceVersion parameter as a revision. Each verb has its own refusal; that of a watch is a bare 500. */
export function parseRevision(
  text: string | undefined,
  refusal: (problem: FieldError) => Error = (problem) => unexplained(inWords(problem)),
): number {
  if (text === undefined || text === '') return 0;
  const revision = /^\d{1,16}$/.test(text) ? Number(text) : Number.NaN;
  if (Number.isSafeInteger(revision)) return revision;
  const why = `strconv.ParseUint: parsing "${text}": invalid syntax`;
  throw refusal({ type: 'FieldValueInvalid', field: 'resourceVersion', detail: `Invalid value: "${text}": ${why}` });
}
