// The kubelet watches by name what it reads periodically: its Node, and the ConfigMaps, Secrets,
// claims and volumes of its pods. Unlike upstream's, the Node authorizer allows such watches of
// claims and volumes. A watch takes 7 kB on a server, so one `kube-root-ca.crt` stands for those of
// all namespaces. Before it starts a pod or deletes anything, the kubelet reads from the API.
import { isApiError } from '../apimachinery/api-error.ts';
import { keyOf } from '../apimachinery/object-key.ts';
import type { KubernetesObject, Resource } from '../apimachinery/resource.ts';
import type { ApiClient, ObjectKey, ObjectReader, WatchEvent } from '../client/api-client.ts';
import { listAndWatch } from '../client/list-and-watch.ts';
import { BoundedCache, cacheBytes, jsonBytes } from '../lib/bounded-cache.ts';
import { type Clock, systemClock } from '../lib/clock.ts';
import type { Logger } from '../lib/logger.ts';
import { inBackground } from '../lib/uncaught-errors.ts';

/** A connection has 250 streams, and the Lease needs one of them. Objects beyond this number are read each time. */
export const maxWatches = 150;
/** Longer than the interval of every periodic reader. */
const unusedMs = 150_000;
/** A node may have the right to get an object, but not to watch it. */
const refusedRetryMs = 300_000;
const backoff = { initialMs: 800, maxMs: 30_000 };

/** A resource version; null: the object does not exist; undefined: not known. */
type Version = string | null | undefined;

interface Copy {
  readonly readAt: number;
  readonly answer: Promise<KubernetesObject>;
  /** Undefined while the read is in flight, and for an object from the checkpoint. */
  version: Version;
}

interface Watch {
  readonly stopping: AbortController;
  /** Undefined while the watch is broken. */
  version: Version;
  /** The last version that `onChange` knows of. */
  announced: Version;
  usedAt: number;
}

export interface WatchedObjectsOptions {
  readonly client: Pick<ApiClient, 'watch'>;
  /** Called when a watched object has changed, appeared or gone. */
  readonly onChange: (reference: string) => void;
  readonly logger: Logger;
  readonly clock?: Clock;
}

export interface ReadOptions {
  /** How long a copy serves without a watch that confirms it. Default: not at all. */
  readonly maxAgeMs?: number;
  /** The object will not be read again soon, so it is not worth a watch. */
  readonly once?: boolean;
}

/** In the form of `referencesOf`. */
export const referenceTo = ({ resource }: Resource, key: ObjectKey): string =>
  `${resource} ${keyOf({ metadata: key })}`;

/**
 * The objects that a kubelet reads again and again by name. A copy serves while a watch of that name shows its version; otherwise the
 * object is read. The watch supplies no content, so every copy has passed authorization and has reached the checkpoint.
 * Immutable objects are watched too, because they are changed by creating them again.
 * A copy can be a moment behind: read from the client before you delete anything.
 */
export class WatchedObjects {
  readonly #options: WatchedObjectsOptions;
  readonly #clock: Clock;
  readonly #copies = new BoundedCache<Copy>(cacheBytes.medium);
  readonly #watches = new Map<string, Watch>();
  #isStopped = false;

  constructor(options: WatchedObjectsOptions) {
    this.#options = options;
    this.#clock = options.clock ?? systemClock;
  }

  /** Returns a reader that asks `source` only for what has no valid copy. */
  reader(source: ObjectReader, { maxAgeMs = 0, once = false }: ReadOptions = {}): ObjectReader {
    return {
      get: <T extends KubernetesObject>(resource: Resource<T>, key: ObjectKey): Promise<T> => {
        const reference = referenceTo(resource, key);
        const [now, known, watch] = [this.#clock.elapsed(), this.#copies.get(reference), this.#watches.get(reference)];
        if (watch !== undefined && !once) watch.usedAt = now;
        const isValid =
          known !== undefined &&
          ((known.version !== undefined && known.version === watch?.version) ||
            (known.version !== null && now - known.readAt < maxAgeMs));
        const copy = isValid ? known : this.#keep(reference, source.get(resource, key));
        if (!once && watch === undefined) this.#watchOnceRead(resource, key, copy);
        return copy.answer as Promise<T>;
      },
    };
  }

  /** Takes the answer to a write of this node for a copy. */
  wrote(resource: Resource, object: KubernetesObject): void {
    this.#keep(`${resource.resource} ${keyOf(object)}`, Promise.resolve(object));
  }

  isWatched(reference: string): boolean {
    return this.#watches.has(reference);
  }

  /** The next read of this object, or of any, goes to the API. */
  expire(reference?: string): void {
    if (reference === undefined) this.#copies.clear();
    else this.#copies.delete(reference);
  }

  /** Ends the watch of an object, and drops its copy. */
  release(reference: string): void {
    this.#copies.delete(reference);
    this.#watches.get(reference)?.stopping.abort();
    this.#watches.delete(reference);
  }

  releaseUnused(): void {
    const now = this.#clock.elapsed();
    for (const [reference, { usedAt }] of this.#watches) if (now - usedAt > unusedMs) this.release(reference);
  }

  stop(): void {
    this.#isStopped = true;
    for (const reference of this.#watches.keys()) this.release(reference);
    this.#copies.clear();
  }

  #keep(reference: string, answer: Promise<KubernetesObject>): Copy {
    const copy: Copy = { readAt: this.#clock.elapsed(), answer, version: undefined };
    const isLatest = (): boolean => this.#copies.get(reference) === copy;
    this.#copies.set(reference, copy, 0);
    answer.then(
      (object) => {
        copy.version = object.metadata?.resourceVersion;
        if (isLatest()) this.#copies.set(reference, copy, jsonBytes(object));
      },
      (error: unknown) => {
        if (isApiError(error, 'NotFound')) copy.version = null;
        else if (isApiError(error, 'Forbidden')) this.release(reference);
        else if (isLatest()) this.#copies.delete(reference);
      },
    );
    return copy;
  }

  /** A server that has answered the read knows that the node has the right to the object. */
  #watchOnceRead(resource: Resource, key: ObjectKey, copy: Copy): void {
    const reference = referenceTo(resource, key);
    const start = (): void => {
      if (copy.version === undefined || this.#isStopped) return;
      if (this.#watches.has(reference) || this.#watches.size >= maxWatches) return;
      const watch: Watch = {
        stopping: new AbortController(),
        version: undefined,
        announced: copy.version,
        usedAt: this.#clock.elapsed(),
      };
      this.#watches.set(reference, watch);
      inBackground(this.#options.logger, this.#follow(resource, key, watch));
    };
    copy.answer.then(start, start);
  }

  /** Each watch begins with the object's state, so it needs no list and no bookmarks, and costs its server nothing at rest. */
  #follow(resource: Resource, key: ObjectKey, watch: Watch): Promise<void> {
    const { logger } = this.#options;
    return listAndWatch({
      list: async () => '0',
      watch: () => this.#watchOnce(resource, key, watch),
      onSet: () => {},
      onDelete: () => {},
      onError(err) {
        logger.debug({ err, resource: resource.resource, ...key }, 'cannot watch an object; reading it instead');
        return { relist: false, afterMs: isApiError(err, 'Forbidden') ? refusedRetryMs : undefined };
      },
      backoff,
      jitter: Math.random,
      clock: this.#clock,
      signal: watch.stopping.signal,
    });
  }

  /** Passes on only errors: the first event is no sign that a watch works, and must not reset the backoff. */
  async *#watchOnce(resource: Resource, key: ObjectKey, watch: Watch): AsyncGenerator<WatchEvent<KubernetesObject>> {
    const { client, onChange } = this.#options;
    const { name, ...where } = key;
    const reference = referenceTo(resource, key);
    const { signal } = watch.stopping;
    const options = { ...where, fieldSelector: `metadata.name=${name}`, resourceVersion: '0', signal };
    watch.version = null;
    try {
      for await (const event of client.watch(resource, options)) {
        // The last pod that used the object has gone. The next one gets a new watch, without the wait after a refusal.
        if (event.type === 'ERROR' && event.object.code === 403 && !signal.aborted) return this.release(reference);
        if (event.type === 'ERROR') yield event;
        if (event.type === 'ERROR' || signal.aborted) continue;
        watch.version = event.type === 'DELETED' ? null : event.object.metadata?.resourceVersion;
        if (watch.version !== this.#copies.get(reference)?.version) this.#copies.delete(reference);
        if (watch.version === watch.announced) continue;
        watch.announced = watch.version;
        onChange(reference);
      }
    } finally {
      watch.version = undefined;
    }
  }
}
