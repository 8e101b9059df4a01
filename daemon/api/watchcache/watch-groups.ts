import { type SelectedEvent, type Selection, selectEvent } from '../registry/selection.ts';
import type { CacheEvent, ResourceCache } from './resource-cache.ts';

/** Events as bytes, and how many of those each takes. */
export interface WatchFrames {
  readonly bytes: Buffer;
  readonly sizes: readonly number[];
}

/** Events of one moment for all watchers of one selection; encoders keep what they made of it in `encoded`. */
export interface WatchBatch {
  readonly events: readonly SelectedEvent[];
  readonly encoded: Map<unknown, WatchFrames>;
}

/** A batch ends with the event that takes it beyond so many bytes: it is encoded in one buffer. */
export const batchBytes = 256 * 1024;

export function bytesOfEvents(events: readonly SelectedEvent[]): number {
  let bytes = 0;
  for (const { object } of events) bytes += object.size;
  return bytes;
}

export interface WatchMember {
  onBatch(batch: WatchBatch): void;
  /** The cache was loaded again: changes may have been missed. */
  onReset(): void;
}

interface Group {
  readonly selection: Selection;
  readonly members: Set<WatchMember>;
}

const nodeField = 'spec.nodeName';

/** Returns a value that all selected objects share, as a key of `CacheGroups.#index`, or '' if there is none. */
function indexKeyOf({ name, fields, namespace, row }: Selection): string {
  if (name !== undefined) return `name ${name}`;
  const node = row.storage === 'pods' ? fields?.exact(nodeField) : undefined;
  if (node !== undefined) return `node ${node}`;
  return namespace === '' ? '' : `namespace ${namespace}`;
}

/**
 * The groups of one cache. Each kubelet watches its own pods, node and Secrets: an index keeps a change from being matched
 * against the selections of thousands.
 */
class CacheGroups {
  readonly byId: Map<string, Group> = new Map();
  readonly #index = new Map<string, Set<Group>>();
  #byNodeCount = 0;
  readonly unsubscribe: () => void;

  constructor(cache: ResourceCache) {
    const leaveEvents = cache.subscribe((events) => this.#dispatch(events));
    const leaveResets = cache.onReset(() => {
      for (const member of [...this.byId.values()].flatMap(({ members }) => [...members])) member.onReset();
    });
    this.unsubscribe = () => {
      leaveEvents();
      leaveResets();
    };
  }

  add(id: string, selection: Selection): Group {
    const group = { selection, members: new Set<WatchMember>() };
    const key = indexKeyOf(selection);
    this.byId.set(id, group);
    this.#index.getOrInsertComputed(key, () => new Set<Group>()).add(group);
    if (key.startsWith('node ')) this.#byNodeCount++;
    return group;
  }

  delete(id: string, group: Group): void {
    const key = indexKeyOf(group.selection);
    const indexed = this.#index.get(key)!;
    this.byId.delete(id);
    indexed.delete(group);
    if (indexed.size === 0) this.#index.delete(key);
    if (key.startsWith('node ')) this.#byNodeCount--;
  }

  #dispatch(events: readonly CacheEvent[]): void {
    const general = [...(this.#index.get('') ?? [])];
    const concerned = new Map<Group, CacheEvent[]>();
    for (const event of general.length < this.byId.size ? events : []) {
      for (const key of this.#keysOf(event)) {
        for (const group of this.#index.get(key) ?? []) {
          concerned.getOrInsert(group, []).push(event);
        }
      }
    }
    for (const group of general) deliver(group, events);
    for (const [group, its] of concerned) deliver(group, its);
  }

  #keysOf({ object, previous = object }: CacheEvent): string[] {
    const keys = [`name ${object.name}`, `namespace ${object.namespace}`];
    if (this.#byNodeCount === 0) return keys;
    const [now, before] = [object, previous].map((pod) => `node ${pod.selectableBy(pod.row).fields[nodeField] ?? ''}`);
    return now === before ? [...keys, now!] : [...keys, now!, before!];
  }
}

function deliver({ selection, members }: Group, events: readonly CacheEvent[]): void {
  let selected: SelectedEvent[] = [];
  let bytes = 0;
  const handOn = (): void => {
    const batch: WatchBatch = { events: selected, encoded: new Map() };
    for (const member of [...members]) member.onBatch(batch);
    selected = [];
    bytes = 0;
  };
  for (const event of events) {
    const mine = selectEvent(selection, event);
    if (mine === undefined) continue;
    selected.push(mine);
    bytes += mine.object.size;
    if (bytes >= batchBytes) handOn();
  }
  if (selected.length > 0) handOn();
}

/**
 * Watchers that ask for the same share the work: a change is matched against their selection once, and encoded once for
 * each content type.
 */
export class WatchGroups {
  readonly #caches = new Map<ResourceCache, CacheGroups>();

  /** Returns the function that ends the membership. */
  join(cache: ResourceCache, selection: Selection, member: WatchMember): () => void {
    const groups = this.#caches.getOrInsertComputed(cache, () => new CacheGroups(cache));
    const id = `${selection.row.handle.group}/${selection.row.handle.version}\n${selection.id}`;
    const group = groups.byId.get(id) ?? groups.add(id, selection);
    group.members.add(member);
    return () => {
      if (!group.members.delete(member) || group.members.size > 0) return;
      groups.delete(id, group);
      if (groups.byId.size > 0) return;
      groups.unsubscribe();
      this.#caches.delete(cache);
    };
  }

  get watchers(): number {
    let count = 0;
    for (const { byId } of this.#caches.values()) for (const group of byId.values()) count += group.members.size;
    return count;
  }
}
