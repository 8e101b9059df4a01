import type { EndpointSlice } from '../../apimachinery/types/discovery-v1.ts';
import type { Lister } from '../../client/informer.ts';
import type { Clock } from '../../lib/clock.ts';
import { joinKey } from '../object-key.ts';

/** After this long a write that never came back through the informer is no longer waited for. */
const timeoutMs = 30_000;

interface Write {
  readonly name: string;
  readonly namespace: string | undefined;
  readonly resourceVersion: number;
  readonly deleted: boolean;
  readonly at: number;
}

/** The controller's own writes that its informer has not shown yet: planning on such a cache would write twice. */
export class WrittenSlices {
  readonly #writes = new Map<string, Map<string, Write>>();
  readonly #clock: Clock;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  wrote(serviceKey: string, slice: EndpointSlice, deleted = false): void {
    const { uid = '', name = '', namespace, resourceVersion } = slice.metadata;
    const writes = this.#writes.getOrInsertComputed(serviceKey, () => new Map<string, Write>());
    writes.set(uid, {
      name,
      namespace,
      resourceVersion: Number(resourceVersion),
      deleted,
      at: this.#clock.elapsed(),
    });
  }

  /** Stops waiting for a written slice that was deleted, because the informer will never show it. */
  gone(serviceKey: string, slice: EndpointSlice): void {
    this.#writes.get(serviceKey)?.delete(slice.metadata.uid ?? '');
  }

  /** True when the cache shows every write for this service, or has had long enough to. */
  shownBy(lister: Lister<EndpointSlice>, serviceKey: string): boolean {
    const writes = this.#writes.get(serviceKey);
    if (writes === undefined) return true;
    for (const [uid, write] of writes) {
      const cached = lister.get(joinKey(write.namespace, write.name));
      const present = cached?.metadata.uid === uid;
      const shown = write.deleted
        ? !present || cached.metadata.deletionTimestamp !== undefined
        : present && Number(cached.metadata.resourceVersion) >= write.resourceVersion;
      if (shown || this.#clock.elapsed() - write.at > timeoutMs) writes.delete(uid);
    }
    if (writes.size === 0) this.#writes.delete(serviceKey);
    return writes.size === 0;
  }
}
