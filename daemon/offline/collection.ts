import { keyOf } from '../apimachinery/object-key.ts';
import type { KubernetesObject } from '../apimachinery/resource.ts';
import type { Informer } from '../client/informer.ts';
import type { CheckpointFiles } from '../data-directory/checkpoint-files.ts';
import { inTimeSlices } from '../lib/time-slices.ts';
import { trimOf } from './contents.ts';

const objectsPerShard = 128;
const maxShards = 1024;

/** FNV-1a of the object's key. Its shard is this modulo the number of shards. */
function slotOf(object: KubernetesObject): number {
  const key = keyOf(object);
  let hash = 0x811c9dc5;
  for (let i = 0; i < key.length; i++) hash = Math.imul(hash ^ key.charCodeAt(i), 0x01000193);
  return (hash >>> 16) % maxShards;
}

/** A power of two. It stays as it is while it roughly fits, because a change rewrites every shard. */
function shardCount(objects: number, current: number): number {
  const ideal = Math.min(maxShards, 2 ** Math.ceil(Math.log2(Math.max(1, objects / objectsPerShard))));
  return ideal <= current * 2 && ideal >= current / 2 ? current : ideal;
}

/** Follows one informer, and writes the shards whose objects have changed. The objects stay in the informer's cache only. */
export class Collection {
  readonly informer: Informer<KubernetesObject>;
  readonly stop: () => void;
  readonly #text: (object: KubernetesObject) => string;
  /** Undefined: every shard is to be compared. */
  #changedSlots: Set<number> | undefined;

  constructor(key: string, informer: Informer<KubernetesObject>, onChange: () => void) {
    this.informer = informer;
    const trim = trimOf(key);
    this.#text = (object) => JSON.stringify(trim(object as never));
    const changed = (object: KubernetesObject, old?: KubernetesObject): void => {
      const slots = this.#changedSlots;
      if (slots === undefined) return;
      const slot = slotOf(object);
      if (slots.has(slot) || (old !== undefined && this.#text(old) === this.#text(object))) return;
      slots.add(slot);
      onChange();
    };
    this.stop = informer.addHandler({ onAdd: changed, onUpdate: changed, onDelete: changed });
  }

  /** Takes the objects as they are now. The returned function writes them, given the previous shards, and returns the new ones. */
  capture(): (files: CheckpointFiles, previous: readonly string[]) => Promise<readonly string[]> {
    const objects = this.informer.lister.list();
    const slots = this.#changedSlots;
    this.#changedSlots = new Set();
    return async (files, previous) => {
      const count = shardCount(objects.length, previous.length);
      const due = slots === undefined || count !== previous.length ? Array(count).keys() : slots;
      const members = new Map<number, KubernetesObject[]>([...due].map((slot) => [slot % count, []]));
      if (members.size > 0) await inTimeSlices(objects, (object) => members.get(slotOf(object) % count)?.push(object));
      const shards = previous.slice(0, count);
      for (const [shard, own] of members) {
        const texts: string[] = [];
        await inTimeSlices(own, (object) => texts.push(this.#text(object)));
        shards[shard] = await files.add(`[${texts.sort().join()}]`);
      }
      return shards;
    };
  }
}
