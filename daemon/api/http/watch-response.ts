import type { ApiError } from '../../apimachinery/api-error.ts';
import { inComingTurn } from '../../lib/time-slices.ts';
import { isTrue, type RequestInfo, selectedResource } from '../filters/request-info.ts';
import { watchStarted } from '../filters/request-metrics.ts';
import { protobufWatchType } from '../protobuf/envelope.ts';
import type { ResourceApi } from '../resource-api.ts';
import type { ResourceDescriptor } from '../resources/resource-descriptor.ts';
import { resumesAfter } from '../sessions/resumed-watch.ts';
import { notAcceptable } from '../status-errors.ts';
import type { WatchFrames } from '../watchcache/watch-groups.ts';
import type { WatchQuery } from '../watchcache/watches.ts';
import { bookmarkFrame, errorFrame, watchFrames } from './encode.ts';
import type { ResponseStream } from './exchange.ts';
import { checkListOptions, selectionFrom } from './list-options.ts';
import { includeObjectParameter, integerParameter } from './options.ts';
import { representationFor } from './representation.ts';
import type { HandlerContext } from './resource-handler.ts';
import { acceptsGzip, commonHeaders, sayGzip } from './response.ts';
import { type ResponseClaim, responseBudget } from './response-budget.ts';
import { WatchGzip } from './watch-gzip.ts';
import { watchEvents } from './watch-metrics.ts';
import { isWebSocketRequest, linesAsText, offeredProtocols, respondInMessages } from './websocket.ts';

/** The bytes that may be queued for a watcher before they count against the memory budget of responses. */
const unclaimedBytes = 64 * 1024;

/** Concatenated frames, keyed by their first frame. */
const joins = new WeakMap<Buffer, { readonly frames: readonly Buffer[]; readonly bytes: Buffer }>();

/** Watchers of one selection have mostly gathered the same frames: those are joined once for all of them. */
function joined(frames: readonly Buffer[]): Buffer {
  const first = frames[0]!;
  if (frames.length === 1) return first;
  const known = joins.get(first);
  if (known?.frames.length === frames.length && known.frames.every((frame, index) => frame === frames[index]))
    return known.bytes;
  const bytes = Buffer.concat(frames);
  joins.set(first, { frames, bytes });
  return bytes;
}

/**
 * Whether the watch is authorized again before each change that it gets. A script replaces a password right after it has
 * revoked a user. And a node's right to single objects follows from volumes, routes and labels, which `Sessions` does not follow.
 */
function confirmsEachChange(info: RequestInfo): boolean {
  const { group, resource, name } = selectedResource(info)!;
  return name !== '' || (group === '' && (resource === 'secrets' || resource === 'configmaps'));
}

type WatchContext = HandlerContext & { readonly onlyPresent?: boolean };

function watchQueryOf({ info: { query }, request, onlyPresent }: WatchContext, row: ResourceDescriptor): WatchQuery {
  checkListOptions(query, true);
  const sendInitial = query.get('sendInitialEvents');
  return {
    selection: selectionFrom(row, request, query),
    onlyPresent: onlyPresent === true,
    resourceVersion: query.get('resourceVersion') ?? undefined,
    allowBookmarks: isTrue(query.get('allowWatchBookmarks')),
    ...(sendInitial === null ? {} : { sendInitialEvents: isTrue(sendInitial) }),
    timeoutSeconds: integerParameter(query, 'timeoutSeconds'),
  };
}

function openStream({ exchange, warnings }: WatchContext, query: WatchQuery, format: string): ResponseStream {
  const headers = commonHeaders(exchange, warnings);
  headers['Content-Type'] = format === 'protobuf' ? protobufWatchType : 'application/json';
  const isWatchList = query.sendInitialEvents === true && query.allowBookmarks;
  if (!isWatchList || !acceptsGzip(exchange) || isWebSocketRequest(exchange)) return exchange.stream(200, headers);

  sayGzip(headers);
  return new WatchGzip(exchange.stream(200, headers));
}

/** Serves a watch, as lines of JSON or frames of protobuf, until the client leaves or the watch ends. */
export async function serveWatch(
  api: Pick<ResourceApi, 'registry'>,
  context: WatchContext,
  row: ResourceDescriptor,
): Promise<void> {
  const { exchange, info } = context;
  const { query } = info;
  const form = representationFor(exchange, row, true);
  const { format } = form;
  if (format === 'yaml') throw notAcceptable(['application/json;stream=watch', protobufWatchType]);
  const includeObject = includeObjectParameter(form, query);
  const watchQuery = watchQueryOf(context, row);
  if (isWebSocketRequest(exchange)) respondInMessages(exchange, offeredProtocols(exchange), linesAsText);
  exchange.onClose(watchStarted(info));

  let stream: ResponseStream | undefined;
  let closed = false;
  let stop: (() => void) | undefined;
  /** The memory reserved for the next write. */
  let claim: ResponseClaim | undefined;
  exchange.onClose(() => {
    closed = true;
    claim?.release();
    stop?.();
  });
  // The first frames may come before the watch function has returned: the response begins with them.
  const open = (): ResponseStream => {
    stream ??= openStream(context, watchQuery, format);
    return stream;
  };
  let pending: Buffer[] = [];
  let pendingBytes = 0;
  let scheduled = false;
  /** The first bookmark ends the initial events. */
  let hasBookmark = false;
  const flush = (): void => {
    scheduled = false;
    const frames = pending;
    pending = [];
    pendingBytes = 0;
    if (closed || frames.length === 0) return;
    const target = open();
    target.write(joined(frames));
    if (hasBookmark && target instanceof WatchGzip) target.stopCompressing();
    if (claim !== undefined) void target.drained().then(claim.release);
    claim = undefined;
  };
  const makeRoom = async (bytes: number): Promise<void> => {
    flush();
    claim?.release();
    if (closed) return;
    await open().drained();
    // The frames, and what TLS makes of them.
    claim = bytes > unclaimedBytes ? await responseBudget.claim(exchange, 2 * bytes) : undefined;
    if (closed) claim?.release();
  };
  const room = (bytes: number): Promise<void> | undefined =>
    pendingBytes + (stream?.backlog ?? 0) + bytes <= unclaimedBytes ? undefined : makeRoom(bytes);
  const confirming = confirmsEachChange(info) ? exchange.session : undefined;
  let isFirst = true;
  let isEnding = false;
  const count = watchEvents(row.handle);
  const send = ({ bytes, sizes }: WatchFrames): void => {
    if (closed || isEnding || bytes.length === 0) return;
    count(sizes);
    pending.push(bytes);
    pendingBytes += bytes.length;
    if (scheduled) return;
    scheduled = true;
    // All events that arrive before this watcher's turn go out in one write.
    inComingTurn(flush);
  };
  const end = (error?: ApiError): void => {
    if (isEnding) return;
    if (error !== undefined) send(errorFrame(error, format));
    isEnding = true;
    setImmediate(() => {
      flush();
      if (!closed) open().end();
    });
  };
  const onStarted = (finish: (error?: ApiError) => void): void => {
    // An agent that moves resumes from the last bookmark, also on a server that has just started and has no older events.
    exchange.onGoAway?.(finish);
    exchange.session?.onRevoked((reason) => finish(resumesAfter(reason, info) ? undefined : reason));
  };
  stop = await api.registry.watches.watch(
    { ...watchQuery, onStarted },
    {
      onBatch: (batch) => {
        send(watchFrames(batch, form, includeObject, format, isFirst));
        isFirst = false;
      },
      ready(bytes) {
        // A watch that is still starting has just been authorized.
        const confirmed = stop === undefined ? undefined : confirming?.confirm();
        return confirmed === undefined ? room(bytes) : confirmed.then(() => room(bytes));
      },
      onBookmark: (object) => {
        send(bookmarkFrame(row, object, form, includeObject, format, isFirst));
        isFirst = false;
        hasBookmark = true;
      },
      onEnd: end,
    },
  );
  if (closed) stop();
  else open();
}
