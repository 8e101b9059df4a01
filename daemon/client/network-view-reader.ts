import { apiError } from '../apimachinery/api-error.ts';
import { compactCopy } from '../apimachinery/network-view/compact-copy.ts';
import { applyDelta, type Delta } from '../apimachinery/network-view/deltas.ts';
import { deltasIn, type Frame, networkViewType, readFrames } from '../apimachinery/network-view/frames.ts';
import { reducerOf } from '../apimachinery/network-view/reduce.ts';
import { apiVersionOf, type KubernetesObject, type ObjectList, type Resource } from '../apimachinery/resource.ts';
import { withPartsOf } from '../apimachinery/shared-parts.ts';
import { errorMessage } from '../lib/errors.ts';
import { nextTurn } from '../lib/time-slices.ts';
import type { ApiClient, ListOptions, WatchEvent, WatchOptions } from './api-client.ts';
import type { Lister, ListerWatcher } from './informer.ts';
import { type RestClient, type RestResponse, untilCut } from './rest-client.ts';
import { withOverrides } from './with-overrides.ts';

type Transport = Pick<RestClient, 'openCollection'>;

function framesOf({ headers, stream }: RestResponse): AsyncIterable<Frame> {
  if (headers?.['content-type'] === networkViewType && stream.bytes) return readFrames(stream.bytes());
  stream.close();
  throw apiError('InternalError', `the server's answer is not ${networkViewType}`);
}

/** Lists and watches a resource in the network view, for one informer. */
class NetworkViewReader<T extends KubernetesObject> implements ListerWatcher<T> {
  readonly #resource: Resource<T>;
  readonly #transport: Transport;
  /** The informer's objects, which deltas apply to. It stores each event before it asks for the next. */
  readonly #cache: Lister<T>;
  #last: T | undefined;

  constructor(resource: Resource<T>, transport: Transport, cache: Lister<T>) {
    this.#cache = cache;
    this.#resource = resource;
    this.#transport = transport;
  }

  async list(options: ListOptions): Promise<ObjectList<T>> {
    const response = await this.#transport.openCollection(this.#resource, 'list', options, networkViewType);
    const listed = new Map<string, T>();
    const resourceVersion = await this.#listFrames(framesOf(response), listed).finally(() => response.stream.close());
    const { kind } = this.#resource;
    const type = { apiVersion: apiVersionOf(this.#resource), kind: `${kind}List` };
    return { ...type, metadata: { resourceVersion }, items: [...listed.values()] };
  }

  async *watch(options: WatchOptions): AsyncGenerator<WatchEvent<T>> {
    const response = await this.#transport.openCollection(this.#resource, 'watch', options, networkViewType);
    yield* this.#watchFrames(untilCut(response, framesOf(response)));
  }

  /** A list is a snapshot, the batches since, and a bookmark. Without the bookmark, objects that were cut off would look deleted. */
  async #listFrames(frames: AsyncIterable<Frame>, listed: Map<string, T>): Promise<string> {
    const received: Frame[] = [];
    try {
      for await (const frame of frames) received.push(frame);
    } catch (error) {
      throw apiError('ServiceUnavailable', `the connection was lost: ${errorMessage(error)}`);
    }
    const last = received.at(-1);
    if (last?.payload.length !== 0 || last.revision === 0) throw apiError('ServiceUnavailable', 'the list was cut off');
    const version = String(last.revision);
    for (const frame of received) {
      for (const delta of deltasIn(frame)) this.#addTo(listed, delta, version);
      await nextTurn();
    }
    return version;
  }

  /** A batch is applied only once it is whole, because the informer resumes from the revision of its last event. */
  async *#watchFrames(frames: AsyncIterable<Frame>): AsyncGenerator<WatchEvent<T>> {
    let batch: Frame[] = [];
    for await (const frame of frames) {
      batch.push(frame);
      if (frame.revision === 0) continue;
      const version = String(frame.revision);
      for (const delta of batch.flatMap(deltasIn)) {
        const event = this.#eventFor(delta, version);
        if (event !== undefined) yield event;
      }
      batch = [];
      yield bookmarkAt(version);
    }
  }

  #addTo(listed: Map<string, T>, delta: Delta, resourceVersion: string): void {
    const [key] = delta;
    const object = this.#apply(listed.get(key), delta, resourceVersion);
    if (object === undefined) listed.delete(key);
    else listed.set(key, object);
  }

  /** Returns the event that the delta amounts to, if any. */
  #eventFor(delta: Delta, resourceVersion: string): WatchEvent<T> | undefined {
    const before = this.#cache.get(delta[0]);
    const object = this.#apply(before, delta, resourceVersion);
    if (object === before) return undefined;
    if (object !== undefined) return { type: before === undefined ? 'ADDED' : 'MODIFIED', object };
    return before && { type: 'DELETED', object: { ...before, metadata: { ...before.metadata, resourceVersion } } };
  }

  /** Returns the object after the delta; undefined if it has gone. An object that has not changed keeps its resource version. */
  #apply(before: T | undefined, delta: Delta, resourceVersion: string): T | undefined {
    const after = applyDelta(before, delta);
    if (after === undefined) return undefined;
    const known = this.#cache.get(delta[0]);
    const { kind } = this.#resource;
    const at = (version: string | undefined): T =>
      ({
        apiVersion: apiVersionOf(this.#resource),
        kind,
        ...after,
        metadata: { ...after.metadata, resourceVersion: version },
      }) as T;
    if (known !== undefined && withPartsOf(at(known.metadata?.resourceVersion), known) === known) return known;
    // Objects come in key order, so the one before is mostly of the same workload.
    this.#last = compactCopy(at(resourceVersion), [known, this.#last]);
    return this.#last;
  }
}

const bookmarkAt = <T>(resourceVersion: string): WatchEvent<T> => ({
  type: 'BOOKMARK',
  object: { metadata: { resourceVersion } } as T,
});

/** Returns a client whose informers of all objects of a resource hold its network view, if the resource has one. */
export const withNetworkView = (client: ApiClient & Transport): ApiClient =>
  withOverrides(client, {
    listerWatcher: (resource, { namespace, labelSelector, fieldSelector }, cache) =>
      reducerOf(resource) === undefined || namespace || labelSelector || fieldSelector
        ? undefined
        : new NetworkViewReader(resource, client, cache),
  });
