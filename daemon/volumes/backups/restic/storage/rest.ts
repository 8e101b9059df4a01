// A repository on a REST server. rclone has no client for this protocol, and the agent's requests already follow it.

import type { IncomingMessage } from 'node:http';
import { Readable } from 'node:stream';
import type { Repository } from '../../../../config/backup-config.ts';
import { sendRequest, targetOf } from '../../../../transport/http/client.ts';
import { ProxyAgent } from '../../../../transport/http/proxy-agent.ts';
import { caCertOf } from '../access.ts';
import { type RestRequest, restProtocolStorage } from './rest-protocol.ts';
import { contentOf, idleTimeoutMs, type Storage, type StorageContext } from './storage.ts';

const maxRedirects = 10;

/** After 301 to 303 a client sends a GET, whose success would not mean that a file was stored or removed. */
function redirectOf({ statusCode = 0, headers }: IncomingMessage, { method }: RestRequest): string | undefined {
  const followed = method === 'GET' || method === 'HEAD' ? [301, 302, 303, 307, 308] : [307, 308];
  return followed.includes(statusCode) ? headers.location : undefined;
}

export async function restStorage(repository: Repository, context: StorageContext): Promise<Storage> {
  const base = new URL(`${repository.location.replace(/^rest:|\/+$/g, '')}/`);
  const { RESTIC_REST_USERNAME: user = '', RESTIC_REST_PASSWORD: password = '' } = repository.env;
  const credentials = targetOf(base).auth ?? (user || password ? `${user}:${password}` : undefined);
  const agent = new ProxyAgent({ ca: await caCertOf(repository), keepAlive: true });
  context.signal.addEventListener('abort', () => agent.destroy());

  async function sendTo(url: URL, { upload, ...request }: RestRequest): Promise<IncomingMessage> {
    const target = targetOf(url);
    const isSameServer = url.origin === base.origin || (url.hostname === base.hostname && url.protocol === 'https:');
    const auth = target.auth ?? (isSameServer ? credentials : undefined);
    const body = upload && Readable.from(contentOf(upload.path));
    try {
      return await sendRequest({ ...target, ...request, auth, agent, body, timeoutMs: 'none', idleTimeoutMs });
    } finally {
      body?.destroy();
    }
  }

  return restProtocolStorage(async (path, request) => {
    let url = new URL(path, base);
    for (let redirects = 0; redirects < maxRedirects; redirects++) {
      const response = await sendTo(url, request);
      const { statusCode = 0, statusMessage, headers } = response;
      if (statusCode < 300) return { length: Number(headers['content-length']), body: response };

      response.destroy();
      // rclone lists a missing folder as empty, and its older releases answer 404 when a listing fails.
      const isFailedList = path.endsWith('/') && String(headers['server']).startsWith('rclone/');
      if (statusCode === 404 && !isFailedList) return undefined;

      const location = redirectOf(response, request);
      if (location === undefined) throw new Error(`the REST server answers ${statusCode} ${statusMessage}`);
      url = new URL(location, url);
    }
    throw new Error(`the REST server has redirected a request ${maxRedirects} times`);
  });
}
