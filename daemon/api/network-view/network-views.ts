// Serves the network view, a reduced form of the objects that every node watches. An agent asks for
// it by its content type, so authorization, audit and resource versions are those of any watch. A
// watch of the view takes no seat in flow control.
//
// A server compresses each batch of deltas once, for all watchers, and answers a list with a shared
// snapshot and the later batches. Under load, changes are batched (broadcast-pacing.ts), but a
// NetworkPolicy's creation, deletion or new pod selector is never delayed.
import { reducerOf } from '../../apimachinery/network-view/reduce.ts';
import type { Logger } from '../../lib/logger.ts';
import { every, type Periodic } from '../../lib/periodic.ts';
import type { ResourceDescriptor } from '../resources/resource-descriptor.ts';
import { timeout } from '../status-errors.ts';
import type { WatchCaches } from '../watchcache/watch-caches.ts';
import { BroadcastPacing } from './broadcast-pacing.ts';
import { Publisher } from './publisher.ts';
import { ResourceView } from './resource-view.ts';

const bookmarkMs = 60_000;

/** The views that agents use. A view starts with the first request for it, and stops a minute or two after the last. */
export class NetworkViews {
  readonly #hub: WatchCaches;
  readonly #logger: Logger;
  readonly #publisher: Publisher;
  readonly #views = new Map<ResourceDescriptor, { readonly view: ResourceView; wasUsed: boolean }>();
  #timer: Periodic | undefined;
  #isStopping = false;

  constructor(hub: WatchCaches, logger: Logger) {
    this.#hub = hub;
    this.#logger = logger;
    this.#publisher = new Publisher(logger, new BroadcastPacing());
  }

  of(row: ResourceDescriptor): ResourceView {
    if (this.#isStopping || !this.#hub.ready) throw timeout('the server is shutting down', 1);
    const running = this.#views.get(row)?.view;
    const view =
      running?.isStopped === false
        ? running
        : new ResourceView(this.#hub, this.#hub.cacheOf(row), reducerOf(row.handle)!, this.#publisher, this.#logger);
    this.#views.set(row, { view, wasUsed: true });
    this.#timer ??= every(bookmarkMs, { logger: this.#logger }, () => this.#tend());
    return view;
  }

  /** Ends every watch, as a shutdown does. */
  stop(): void {
    this.#isStopping = true;
    void this.#timer?.stop();
    for (const { view } of this.#views.values()) view.stop();
  }

  #tend(): void {
    for (const [row, entry] of this.#views) {
      if (entry.wasUsed || entry.view.watchers > 0) entry.view.bookmark();
      else {
        entry.view.stop();
        this.#views.delete(row);
      }
      entry.wasUsed = entry.view.watchers > 0;
    }
    if (this.#views.size > 0) return;
    void this.#timer?.stop();
    this.#timer = undefined;
  }
}
