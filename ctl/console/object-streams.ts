import type { WebSocket } from 'ws';
import { events } from '../../daemon/apimachinery/types/resources.ts';
import { repeat } from '../../daemon/lib/periodic.ts';
import { apiOf } from '../client/api-client.ts';
import { isForbidden, isNotFound } from '../client/errors.ts';
import type { ControlClient } from '../client/services.ts';
import { inOrder, lastSeen } from '../objects/event-rows.ts';
import { failureText } from './failure.ts';
import type { StreamHandler } from './http-server.ts';
import { Mirror } from './mirror.ts';
import { viewOf } from './object-view.ts';
import { locate } from './parameters.ts';
import type { ObjectView, Streams } from './protocol.ts';

const maxEvents = 200;

const selectorValue = (text: string): string => text.replace(/[\\,=]/g, '\\$&');

/** Sends what `read` returns whenever the mirror has changed. A mirror that is not live changes with each of its attempts. */
function follow(socket: WebSocket, mirror: Mirror, closed: AbortSignal, read: () => Promise<object>): Promise<void> {
  let sent = { version: 0, text: '' };
  return repeat(100, closed, async () => {
    const { version } = mirror;
    if (version === sent.version) return;
    const text = JSON.stringify(await read());
    if (text !== sent.text) await new Promise((done) => socket.send(text, done));
    sent = { version, text };
  });
}

export const streamObject =
  (client: ControlClient): StreamHandler =>
  async (socket, parameters, signal) => {
    const { resource, namespace, name } = await locate(client, parameters);
    const fieldSelector = `metadata.name=${selectorValue(name)}`;
    const mirror = new Mirror(client, resource, { namespaces: [namespace], fieldSelector, signal });
    let last: ObjectView | undefined;
    // The watch only says when to read: `get` may be the user's only right, and large integers have to stay exact.
    await follow(socket, mirror, signal, async (): Promise<Streams['object']['message']> => {
      try {
        const object = await apiOf(client, { signal, isExact: true }).get(resource, { namespace, name });
        last = viewOf(object, parameters['reveal'] === 'true');
        return { object: last };
      } catch (error) {
        if (isNotFound(error) || isForbidden(error)) last = undefined;
        return { object: last, absent: isNotFound(error), error: failureText(error) };
      }
    });
  };

export const streamEvents =
  (client: ControlClient): StreamHandler =>
  async (socket, parameters, signal) => {
    const { resource, namespace, name } = await locate(client, parameters);
    const fieldSelector = `involvedObject.kind=${resource.kind},involvedObject.name=${selectorValue(name)}`;
    const mirror = new Mirror(client, events, { namespaces: [namespace], fieldSelector, signal });
    await follow(
      socket,
      mirror,
      signal,
      async (): Promise<Streams['events']['message']> => ({
        error: mirror.error,
        events: inOrder([...mirror.objects.values()])
          .slice(-maxEvents)
          .reverse()
          .map((event) => ({
            key: event.metadata.uid ?? '',
            time: lastSeen(event),
            warning: event.type === 'Warning',
            reason: event.reason ?? '',
            message: event.message ?? '',
            count: event.series?.count ?? event.count ?? 1,
          })),
      }),
    );
  };
