// A repository on a REST server: https://restic.readthedocs.io/en/stable/100_references.html#rest-backend.
import { createReadStream } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import type { Repository } from '../../config/backup-config.ts';
import { type HttpRequest, sendRequest, targetOf, textChunks } from '../../transport/http/client.ts';
import { ProxyAgent } from '../../transport/http/proxy-agent.ts';
import { idleTimeoutMs, type Storage, type StoredFile } from './storage.ts';

/** The version of the protocol whose lists have sizes. */
export const restMediaType = 'application/vnd.x.restic.rest.v2';
const maxListBytes = 16 << 20;

export function restStorage({ location, env, caCert }: Repository): Storage {
  const base = location.replace(/^rest:|\/+$/g, '');
  const { RESTIC_REST_USERNAME: user, RESTIC_REST_PASSWORD: password = '' } = env;
  const agent = new ProxyAgent({ ca: caCert });

  /** Returns undefined after a 404. */
  async function send(path: string, request: Partial<HttpRequest>): Promise<IncomingMessage | undefined> {
    const target = targetOf(new URL(`${base}/${path}`));
    const auth = target.auth ?? (user && `${user}:${password}`);
    const response = await sendRequest({ ...target, auth, agent, timeoutMs: 'none', idleTimeoutMs, ...request });
    const { statusCode = 0, statusMessage } = response;
    if (statusCode < 300) return response;
    response.destroy();
    if (statusCode === 404 && request.method !== 'POST') return undefined;
    throw new Error(`the REST server answers ${statusCode} ${statusMessage}`);
  }

  return {
    async list(folder, signal) {
      const response = await send(`${folder}/`, { headers: { accept: restMediaType }, signal });
      if (response === undefined) return [];
      let text = '';
      for await (const chunk of textChunks(response, maxListBytes)) text += chunk;
      const files: readonly (StoredFile | string)[] = JSON.parse(text) ?? [];
      return files.map((file) => (typeof file === 'string' ? { name: file, size: 0 } : file));
    },
    async read(path, { start, end }, use, signal) {
      const isWhole = start === 0 && end === undefined;
      const response = await send(path, { headers: isWhole ? {} : { range: `bytes=${start}-${end ?? ''}` }, signal });
      if (response === undefined) return false;
      await use(response, Number(response.headers['content-length'])).finally(() => response.destroy());
      return true;
    },
    async write(path, upload, signal) {
      const body = createReadStream(upload.path);
      const headers = { 'content-length': upload.size, 'content-type': 'application/octet-stream' };
      (await send(path, { method: 'POST', headers, body, signal }).finally(() => body.destroy()))?.resume();
    },
    remove: async (path, signal) => void (await send(path, { method: 'DELETE', signal }))?.resume(),
  };
}
