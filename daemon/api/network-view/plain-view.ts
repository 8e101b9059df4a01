// Serves the network view as an ordinary JSON list and watch. compat(0.2.0): Agents before 0.3.0 do not ask for the
// view's own wire format, so their lists and watches of pods are answered this way.
import { reducerOf } from '../../apimachinery/network-view/reduce.ts';
import { apiVersionOf, listKindOf } from '../../apimachinery/resource.ts';
import { nextTurn } from '../../lib/time-slices.ts';
import { listMeta } from '../http/encode.ts';
import { checkListOptions, listParameters, selectionFrom } from '../http/list-options.ts';
import { representationFor } from '../http/representation.ts';
import type { HandlerContext } from '../http/resource-handler.ts';
import { commonHeaders } from '../http/response.ts';
import { withResponseMemory } from '../http/response-budget.ts';
import { serveWatch } from '../http/watch-response.ts';
import type { Registry } from '../registry/registry.ts';
import type { StoredObject } from '../registry/stored-object.ts';
import type { ResourceDescriptor } from '../resources/resource-descriptor.ts';
import { notAcceptable } from '../status-errors.ts';
import type { WatchBatch, WatchFrames } from '../watchcache/watch-groups.ts';

const formKey = 'network view';
const chunkLength = 64 * 1024;
const objectsPerTurn = 100;

/** Returns the JSON of an object as the view has it, or undefined if the view leaves it out. */
function textOf(stored: StoredObject): string | undefined {
  const { handle } = stored.row;
  const object = stored.borrow();
  const reduced = reducerOf(handle)!(object);
  if (reduced === undefined) return undefined;
  const metadata = { ...reduced.metadata, resourceVersion: object.metadata?.resourceVersion };
  return JSON.stringify({ kind: handle.kind, apiVersion: apiVersionOf(handle), ...reduced, metadata });
}

function requirePlainJson({ exchange }: HandlerContext, row: ResourceDescriptor): void {
  const { as, format } = representationFor(exchange, row, true);
  if (as !== '' || format !== 'json') throw notAcceptable(['application/json']);
}

export async function servePlainList(
  registry: Registry,
  context: HandlerContext,
  row: ResourceDescriptor,
): Promise<void> {
  const { exchange, info, request, warnings } = context;
  requirePlainJson(context, row);
  checkListOptions(info.query, false);
  const selection = selectionFrom(row, request, info.query);
  const page = await registry.reads.list({ ...listParameters(info.query), selection });
  await withResponseMemory(exchange, 8 * page.items.length + 2 * chunkLength, async (claim) => {
    const stream = exchange.stream(200, { ...commonHeaders(exchange, warnings), 'Content-Type': 'application/json' });
    const head = { kind: listKindOf(row.handle), apiVersion: apiVersionOf(row.handle), metadata: listMeta(page) };
    let chunk = `${JSON.stringify(head).slice(0, -1)},"items":[`;
    let separator = '';
    for (const [index, stored] of page.items.entries()) {
      const text = textOf(stored);
      if (text !== undefined) {
        chunk += separator + text;
        separator = ',';
      }
      if (chunk.length < chunkLength && (index + 1) % objectsPerTurn !== 0) continue;
      if (chunk !== '') stream.write(Buffer.from(chunk));
      chunk = '';
      await stream.drained();
      await nextTurn();
      if (exchange.isClosed) return;
      claim.progress();
    }
    stream.write(Buffer.from(`${chunk}]}\n`));
    stream.end();
  });
}

/**
 * Encodes a batch of watch events, without the objects that the view leaves out. A pod enters the view only when it is
 * bound to a node, so its first event may be MODIFIED. Informers treat that event as an addition.
 */
function framesOf(batch: WatchBatch): WatchFrames {
  const known = batch.encoded.get(formKey);
  if (known !== undefined) return known;
  const lines = batch.events.flatMap(({ type, object }) => {
    const text = textOf(object);
    return text === undefined ? [] : Buffer.from(`{"type":"${type}","object":${text}}\n`);
  });
  const frames = { bytes: Buffer.concat(lines), sizes: lines.map(({ length }) => length) };
  batch.encoded.set(formKey, frames);
  return frames;
}

export function servePlainWatch(registry: Registry, context: HandlerContext, row: ResourceDescriptor): Promise<void> {
  requirePlainJson(context, row);
  return serveWatch({ registry }, context, row, framesOf);
}
