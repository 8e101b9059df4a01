import { setImmediate as nextTurn } from 'node:timers/promises';
import { apiError } from '../apimachinery/api-error.ts';
import type { ApiClient } from '../client/api-client.ts';
import type { Channel } from './channel.ts';
import { type HostMethods, type ProcessMethods, plainApiMethods } from './protocol.ts';

/** Returns the client of the plug-in's identity; with a term, the one that is fenced by it. */
export type ClientSource = (term: number | undefined) => Promise<ApiClient>;

const maxWatches = 100;
const itemsPerMessage = 50;

/** Serves the API requests of one plug-in process. They are authorized and admitted as any client's. */
export function serveApiCalls(
  clientFor: ClientSource,
  channel: () => Channel<ProcessMethods, HostMethods>,
  ended: AbortSignal,
): Pick<HostMethods, 'api' | 'list' | 'watch' | 'stopWatch'> {
  const watches = new Map<number, AbortController>();
  ended.addEventListener('abort', () => {
    for (const watch of watches.values()) watch.abort();
  });
  return {
    async api({ term, method, resource, args }) {
      if (!plainApiMethods.includes(method)) throw apiError('BadRequest', `the client has no method ${method}`);
      const client = await clientFor(term);
      return Reflect.apply(client[method], client, [resource, ...args]);
    },
    async list({ term, list, resource, options }) {
      const { items, ...rest } = await (await clientFor(term)).list(resource, options);
      // In chunks, so that a long list does not hold up the API.
      for (let at = 0; at < items.length && !ended.aborted; at += itemsPerMessage) {
        channel().notify('listItems', { list, items: items.slice(at, at + itemsPerMessage) });
        await Promise.all([channel().flushed(), nextTurn()]);
      }
      return rest;
    },
    async watch({ term, watch, resource, options }) {
      if (watches.size >= maxWatches) throw apiError('TooManyRequests', `a plug-in may have ${maxWatches} watches`);
      const stop = new AbortController();
      watches.set(watch, stop);
      try {
        for await (const event of (await clientFor(term)).watch(resource, { ...options, signal: stop.signal }))
          channel().notify('watchEvent', { watch, event });
      } finally {
        watches.delete(watch);
      }
    },
    stopWatch: (watch) => watches.get(watch)?.abort(),
  };
}
