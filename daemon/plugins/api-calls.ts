import { setImmediate as nextTurn } from 'node:timers/promises';
import { apiError } from '../apimachinery/api-error.ts';
import type { ApiClient, WriteOptions } from '../client/api-client.ts';
import type { Channel } from './channel.ts';
import { type HostMethods, type ProcessMethods, plainApiMethods } from './protocol.ts';

/** Returns the client of the plug-in's identity; with a term, the one that is fenced by it. */
export type ClientSource = (term: number | undefined) => Promise<ApiClient>;

const maxWatches = 100;
const itemsPerMessage = 50;
/** Where a write has its options, among the arguments after the resource. */
const optionsAt: Readonly<Record<string, number>> = { create: 1, update: 1, patch: 2, createSubresource: 3 };
/** Kubernetes' text: a warning has no reason. */
const unknownFieldText = /^unknown field/;

/** Returns the arguments of a call with options that report each field that the API drops. */
function warningOfUnknownFields(method: string, args: readonly unknown[], warn: (text: string) => void): unknown[] {
  const [all, at] = [[...args], optionsAt[method]];
  const onWarning = (text: string): void => {
    if (unknownFieldText.test(text)) warn(text);
  };
  if (at !== undefined)
    all[at] = { fieldValidation: 'Warn', ...(args[at] as WriteOptions), onWarning } satisfies WriteOptions;
  return all;
}

/** Serves the API requests of one plug-in process. They are authorized and admitted as any client's. */
export function serveApiCalls(
  clientFor: ClientSource,
  channel: () => Channel<ProcessMethods, HostMethods>,
  ended: AbortSignal,
  warn: (message: string) => void,
): Pick<HostMethods, 'api' | 'list' | 'watch' | 'stopWatch'> {
  const watches = new Map<number, AbortController>();
  ended.addEventListener('abort', () => {
    for (const watch of watches.values()) watch.abort();
  });
  return {
    async api({ term, method, resource, args }) {
      if (!plainApiMethods.includes(method)) throw apiError('BadRequest', `the client has no method ${method}`);
      const client = await clientFor(term);
      const all = warningOfUnknownFields(method, args, (text) =>
        warn(`${method} of ${resource.resource}: ${text} is ignored`),
      );
      return Reflect.apply(client[method], client, [resource, ...all]);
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
      if (watches.size >= maxWatches) throw apiError('TooManyRequests', `a plugin may have ${maxWatches} watches`);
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
