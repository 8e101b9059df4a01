import { PassThrough } from 'node:stream';
import type { Event } from '../../../proto/generated/etcd/kv.ts';
import {
  type WatchCreateRequest,
  WatchResponse,
  WatchRequest as WireRequest,
} from '../../../proto/generated/etcd/messages.ts';
import { errorMessage } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import { guarded, inBackground } from '../../lib/uncaught-errors.ts';
import { keyValueFromWire } from '../etcd-messages.ts';
import type { WatchEvent, Watcher, WatchHandler, WatchRequest } from '../store.ts';
import { StoreError } from '../store.ts';
import { storeError } from '../store-error-table.ts';
import type { Connection } from './connection.ts';

interface Stream {
  /** Of encoded requests. */
  readonly requests: PassThrough;
  readonly ended: AbortController;
}

interface Watch {
  readonly request: WatchRequest;
  readonly handler: WatchHandler;
  /** The first revision not delivered yet; 0 until the server has said where it begins. */
  next: number;
  /** Events of a revision that the server has split over several responses. */
  held: WatchEvent[];
  registered: () => void;
  failed: (error: unknown) => void;
}

/** Milliseconds before a broken stream is opened again. */
const reconnectDelayMs = 250;

/** All watches on one stream, which is opened again where it broke; each goes on after the last revision it has delivered. */
export class ExternalWatches {
  readonly #open: () => Promise<Connection>;
  readonly #logger: Logger;
  #stream: Stream | undefined;
  readonly #watches = new Map<bigint, Watch>();
  #nextId = 1n;
  #reconnect: NodeJS.Timeout | undefined;
  #isOpening = false;
  #closed = false;

  constructor(open: () => Promise<Connection>, logger: Logger) {
    this.#open = open;
    this.#logger = logger;
  }

  /** Resolves once the server has registered the watch. */
  start(request: WatchRequest, handler: WatchHandler): Promise<Watcher> {
    if (this.#closed) return Promise.reject(storeError('unavailable'));
    const id = this.#nextId++;
    return new Promise((resolve, reject) => {
      const watcher: Watcher = {
        requestProgress: () => this.#send({ $case: 'progressRequest', value: {} }),
        cancel: () => this.#cancel(id),
      };
      this.#watches.set(id, {
        request,
        handler,
        next: request.startRevision ?? 0,
        held: [],
        registered: () => resolve(watcher),
        failed: reject,
      });
      if (this.#stream === undefined) inBackground(this.#logger, this.#connect());
      else this.#create(id);
    });
  }

  close(): void {
    this.#closed = true;
    clearTimeout(this.#reconnect);
    for (const watch of this.#watches.values()) {
      watch.failed(storeError('unavailable'));
      watch.handler.onCancel(storeError('unavailable'));
    }
    this.#watches.clear();
    this.#stream?.ended.abort();
  }

  /** Leaves the stream for one to the member that is in use now. */
  reconnect(): void {
    const stream = this.#stream;
    this.#stream = undefined;
    stream?.ended.abort();
    if (this.#watches.size > 0) inBackground(this.#logger, this.#connect());
  }

  async #connect(): Promise<void> {
    if (this.#closed || this.#isOpening || this.#stream !== undefined) return;
    clearTimeout(this.#reconnect);
    this.#isOpening = true;
    try {
      const connection = await this.#open();
      if (!this.#closed) inBackground(this.#logger, this.#follow(connection));
    } catch (err) {
      this.#logger.debug({ err }, 'cannot open the watch stream');
      if (!this.#closed) this.#connectLater();
    } finally {
      this.#isOpening = false;
    }
  }

  #connectLater(): void {
    const connect = guarded(this.#logger, () => this.#connect());
    this.#reconnect = setTimeout(connect, reconnectDelayMs);
  }

  /** Runs all watches on a new stream, until it ends. */
  async #follow(connection: Connection): Promise<void> {
    const stream = { requests: new PassThrough({ objectMode: true }), ended: new AbortController() };
    this.#stream = stream;
    for (const id of this.#watches.keys()) this.#create(id);

    // With this header, the stream ends when its member has lost the leader, and would tell nothing any more.
    const options = { headers: { hasleader: 'true' }, signal: stream.ended.signal };
    const receive = guarded(this.#logger, (response: WatchResponse) => this.#receive(response));
    let reason = 'the server has ended it';
    try {
      for await (const response of connection.stream('/etcdserverpb.Watch/Watch', stream.requests, options))
        if (this.#stream === stream) receive(WatchResponse.decode(response));
    } catch (error) {
      reason = errorMessage(error);
    }

    if (this.#stream !== stream) return;
    this.#stream = undefined;
    if (this.#closed || this.#watches.size === 0) return;
    this.#logger.warn({ reason, watches: this.#watches.size }, 'the watch stream failed; reconnecting');
    this.#connectLater();
  }

  #send(requestUnion: WireRequest['requestUnion']): void {
    this.#stream?.requests.write(Buffer.from(WireRequest.encode({ requestUnion }).finish()));
  }

  #create(id: bigint): void {
    const watch = this.#watches.get(id)!;
    watch.held = [];
    const { key, rangeEnd, prevKv, progressNotify, filters } = watch.request;
    const value: WatchCreateRequest = {
      key,
      rangeEnd: rangeEnd ?? Buffer.alloc(0),
      startRevision: BigInt(watch.next),
      progressNotify: progressNotify ?? false,
      filters: (filters ?? []).map((filter) => (filter === 'noput' ? 0 : 1)),
      prevKv: prevKv ?? false,
      watchId: id,
      fragment: true,
    };
    this.#send({ $case: 'createRequest', value });
  }

  #cancel(id: bigint): void {
    if (this.#watches.delete(id)) this.#send({ $case: 'cancelRequest', value: { watchId: id } });
  }

  #receive(response: WatchResponse): void {
    const revision = Number(response.header?.revision ?? 0n);
    if (response.watchId === -1n && !response.created) {
      // Progress of the stream: of every watch on it.
      for (const watch of [...this.#watches.values()]) this.#progressed(watch, revision);
      return;
    }
    const watch = this.#watches.get(response.watchId);
    if (watch === undefined) return;
    if (response.created) {
      if (watch.next === 0) watch.next = revision + 1;
      watch.registered();
    }
    if (response.canceled) {
      this.#watches.delete(response.watchId);
      const compacted = response.compactRevision > 0n;
      const reason = compacted
        ? storeError('compacted')
        : new StoreError('unavailable', response.cancelReason || 'the watch was cancelled by the server');
      watch.handler.onCancel(reason, compacted ? Number(response.compactRevision) : undefined);
      return;
    }
    if (response.created) return;
    if (response.events.length === 0) {
      this.#progressed(watch, revision);
      return;
    }
    watch.held.push(...response.events.map(eventFromWire));
    if (response.fragment) return;
    const events = watch.held;
    watch.held = [];
    watch.next = events.at(-1)!.kv.modRevision + 1;
    // The header has etcd's newest revision, also while a watch is still catching up.
    watch.handler.onEvents(events, watch.next - 1);
  }

  #progressed(watch: Watch, revision: number): void {
    watch.next = Math.max(watch.next, revision + 1);
    watch.handler.onProgress?.(revision);
  }
}

function eventFromWire(event: Event): WatchEvent {
  const kv = keyValueFromWire(event.kv!);
  const type = event.type === 0 ? 'put' : 'delete';
  return event.prevKv === undefined ? { type, kv } : { type, kv, prevKv: keyValueFromWire(event.prevKv) };
}
