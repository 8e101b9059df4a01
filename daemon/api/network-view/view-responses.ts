// Lists and watches in the network view. They are ordinary requests to authentication, authorization and audit.
import { agentComponentOf } from '../../apimachinery/balsa/agent-identity.ts';
import { bookmarkFrame, networkViewType } from '../../apimachinery/network-view/frames.ts';
import { reducerOf } from '../../apimachinery/network-view/reduce.ts';
import { watchStarted } from '../filters/request-metrics.ts';
import type { ResponseStream } from '../http/exchange.ts';
import { checkListOptions, selectionFrom } from '../http/list-options.ts';
import { integerParameter } from '../http/options.ts';
import type { HandlerContext } from '../http/resource-handler.ts';
import { commonHeaders } from '../http/response.ts';
import { withResponseMemory } from '../http/response-budget.ts';
import { watchEvents } from '../http/watch-metrics.ts';
import { parseRevision, requireReadable } from '../registry/reads.ts';
import type { Registry } from '../registry/registry.ts';
import type { ResourceDescriptor } from '../resources/resource-descriptor.ts';
import { notAcceptable, timeout, tooOldResourceVersion } from '../status-errors.ts';
import { beforeRestoreError, watchTimeoutMs } from '../watchcache/watches.ts';
import type { ResourceView } from './resource-view.ts';

/** The frames are shared. TLS copies what is written, and writes wait from this backlog on. */
const maxBacklogBytes = 64 * 1024;

const unsupportedParameters = [
  'labelSelector',
  'fieldSelector',
  'shardSelector',
  'continue',
  'resourceVersionMatch',
  'sendInitialEvents',
];

/** Whether the request prefers the view's frames, and is one that an informer makes: for all objects, a list of any version or a watch from one. */
export function asksForViewFrames({ exchange, info }: Pick<HandlerContext, 'exchange' | 'info'>): boolean {
  const request = info.resource;
  const version = info.query.get('resourceVersion');
  return (
    exchange.headers.accept?.split(',', 1)[0] === networkViewType &&
    request !== undefined &&
    reducerOf(request) !== undefined &&
    request.namespace === '' &&
    request.name === '' &&
    request.subresource === '' &&
    unsupportedParameters.every((name) => !info.query.get(name)) &&
    (info.verb === 'list' ? version === '0' : Number(version) > 0)
  );
}

/** Whether a list or watch is answered with the view, or refused. An agent's components get no other form of pods. */
export const asksForNetworkView = (context: HandlerContext): boolean =>
  asksForViewFrames(context) ||
  (context.request.resource === 'pods' &&
    context.request.group === '' &&
    agentComponentOf(context.identity) !== undefined);

function viewFor(registry: Registry, context: HandlerContext, row: ResourceDescriptor): ResourceView {
  if (!asksForViewFrames(context)) throw notAcceptable([networkViewType]);
  const { info, request } = context;
  checkListOptions(info.query, info.verb === 'watch');
  requireReadable(registry.hub.cacheOf(row), selectionFrom(row, request, info.query));
  return registry.networkViews.of(row);
}

const openStream = ({ exchange, warnings }: HandlerContext): ResponseStream =>
  exchange.stream(200, { ...commonHeaders(exchange, warnings), 'Content-Type': networkViewType });

export async function serveViewList(
  registry: Registry,
  context: HandlerContext,
  row: ResourceDescriptor,
): Promise<void> {
  const { exchange } = context;
  const frames = await viewFor(registry, context, row).list();
  if (frames === undefined) throw timeout('the objects changed faster than they could be listed', 1);
  await withResponseMemory(exchange, 2 * maxBacklogBytes, async (claim) => {
    const stream = openStream(context);
    for (const frame of frames) {
      if (stream.backlog >= maxBacklogBytes) await stream.drained();
      if (exchange.isClosed) return;
      claim.progress();
      stream.write(frame);
    }
    stream.end();
  });
}

export async function serveViewWatch(
  registry: Registry,
  context: HandlerContext,
  row: ResourceDescriptor,
): Promise<void> {
  const { exchange, info } = context;
  let revision = parseRevision(info.query.get('resourceVersion') ?? '');
  const timeoutMs = watchTimeoutMs(integerParameter(info.query, 'timeoutSeconds'));
  const restored = beforeRestoreError(revision, registry.hub.revision);
  if (restored !== undefined) throw restored;
  const view = viewFor(registry, context, row);
  if (revision < view.log.floor) await view.reachBack(revision);
  if (revision < view.log.floor) throw tooOldResourceVersion(revision, view.log.floor);
  if (exchange.headersSent || exchange.isClosed) return;

  const stream = openStream(context);
  const count = watchEvents(row.handle);
  let isOver = false;
  let isWaiting = false;
  let isLeaving = false;
  const release = (): void => {
    isOver = true;
    leave();
    clearTimeout(deadline);
  };
  const end = (): void => {
    release();
    stream.end();
  };
  const send = (): void => {
    if (isOver || isWaiting || (revision >= view.log.revision && !isLeaving)) return;
    const batches = view.log.since(revision);
    if (batches === undefined) end();
    for (const batch of batches ?? []) {
      if (stream.backlog >= maxBacklogBytes) {
        isWaiting = true;
        void stream.drained().then(() => {
          isWaiting = false;
          send();
        });
        return;
      }
      for (const frame of batch.frames) stream.write(frame);
      count(batch.frames.map(({ length }) => length));
      revision = batch.revision;
    }
    if (!isLeaving || isOver) return;
    // A client that moves needs a recent revision, from a bookmark or the next batch: its next server may have just started.
    const settled = view.settledRevision;
    if (settled !== undefined && settled > revision) stream.write(bookmarkFrame(settled));
    if (settled !== undefined || batches?.length) end();
  };
  const leave = view.watch({ connection: exchange.socket, onRound: send, onEnd: end });
  const deadline = setTimeout(end, timeoutMs).unref();
  exchange.onClose(watchStarted(info));
  exchange.onClose(release);
  // These frames have no form for an error. The agent learns the reason when it resumes.
  exchange.session?.onRevoked(end);
  exchange.onGoAway?.(() => {
    isLeaving = true;
    send();
  });
  if (view.isStopped) end();
  else send();
}
