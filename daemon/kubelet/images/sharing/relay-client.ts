// A kubelet's requests to the image relay of its server.
import { json, text } from 'node:stream/consumers';
import { type FoundImage, type ImageQuery, imageRelayPath } from '../../../apimachinery/balsa/image-sharing.ts';
import { nodes } from '../../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../../client/api-client.ts';
import type { ServerPicker } from '../../../client/server-picker.ts';
import { KeyedSemaphore } from '../../../lib/semaphore.ts';
import { sendRequest, targetOf } from '../../../transport/http/client.ts';
import { checkApiServerIdentity } from '../../../transport/tls/api-server-identity.ts';
import { live } from '../../../transport/tls/live.ts';
import { liveAgent } from '../../../transport/tls/live-agent.ts';
import type { ServingOptions } from '../../server/server.ts';

export interface ImageRelay {
  hasOtherNodes(): Promise<boolean>;
  find(query: ImageQuery, signal: AbortSignal): Promise<FoundImage>;
  blob(query: ImageQuery, signal: AbortSignal): AsyncIterable<Buffer>;
}

const idleTimeoutMs = 20_000;
/** Well below the server's limit for one node, which copies count against too. */
const maxSearches = 12;

/** `localClient`: on a server, a client in this process that may list nodes. */
export function connectImageRelay(
  { choice, serving }: { readonly choice: ServerPicker; readonly serving: ServingOptions },
  localClient: ApiClient | undefined,
): ImageRelay {
  const tls = live({ ca: () => serving.clientCa, cert: () => serving.cert, key: () => serving.key });
  const agent = liveAgent(tls, { checkServerIdentity: checkApiServerIdentity });
  const searches = new KeyedSemaphore(maxSearches);

  async function post(query: ImageQuery, signal: AbortSignal) {
    const response = await sendRequest({
      ...targetOf(new URL(imageRelayPath, choice.current)),
      agent,
      method: 'POST',
      body: JSON.stringify(query),
      isIdempotent: true,
      timeoutMs: 'none',
      idleTimeoutMs,
      timeoutMessage: `no data for ${idleTimeoutMs / 1000} s`,
      signal,
    });
    if (response.statusCode === 200) return response;
    throw new Error(await text(response));
  }

  return {
    async hasOtherNodes() {
      // A server that cannot list its nodes could not find an image on them either.
      const list = await localClient?.list(nodes, { resourceVersion: '0' }).catch(() => ({ items: [] }));
      return list === undefined || list.items.length > 1;
    },
    find: (query, signal) =>
      searches.run('', signal, async () => (await json(await post(query, signal))) as FoundImage),
    async *blob(query, signal) {
      yield* await post(query, signal);
    },
  };
}
