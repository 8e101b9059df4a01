import type { IncomingMessage } from 'node:http';
import { Readable } from 'node:stream';
import { sendRequest, targetOf, textChunks } from './client.ts';
import { ProxyAgent } from './proxy-agent.ts';

export interface HttpFetchOptions {
  /** PEM. Undefined: Node's own CAs. */
  readonly ca: string | undefined;
  /** How long a connection may move no data. */
  readonly idleTimeoutMs: number;
  /** The option that sets the timeout, for its message. */
  readonly timeoutOption?: string;
  readonly signal: AbortSignal | undefined;
}

const statusesWithoutBody = [204, 205, 304];
/** Lists and errors are read into memory. A page of a list has at most 1,000 keys of 1 KiB. */
const maxDocumentBytes = 8 * 2 ** 20;

async function* documentOf(message: IncomingMessage): AsyncGenerator<Uint8Array> {
  for await (const chunk of textChunks(message, maxDocumentBytes)) yield Buffer.from(chunk);
}

function toResponse(message: IncomingMessage, isDownload: boolean): Response {
  const status = message.statusCode ?? 500;
  const hasBody = !statusesWithoutBody.includes(status);
  if (!hasBody) message.resume();
  const headers = new Headers(Object.entries(message.headers).map(([name, value]) => [name, String(value)]));
  // The S3 client parses an error's code only if the content type is exactly application/xml, but some servers send
  // text/xml or add a charset.
  if (headers.get('content-type')?.includes('xml')) headers.set('content-type', 'application/xml');
  const body = isDownload && status < 300 ? message : documentOf(message);
  return new Response(hasBody ? body : null, { status, headers });
}

/** A `fetch` for the S3 client. Unlike Node's, it takes a CA, times out only without progress, and follows no redirect. */
export const httpFetch =
  ({ ca, idleTimeoutMs, timeoutOption, signal }: HttpFetchOptions): typeof globalThis.fetch =>
  (url, { method = 'GET', headers, body } = {}) =>
    sendRequest({
      ...targetOf(new URL(String(url))),
      agent: new ProxyAgent({ ca }),
      method,
      headers: headers as Record<string, string>,
      body:
        body instanceof ReadableStream ? Readable.from(body) : (body as string | Uint8Array | undefined) || undefined,
      signal,
      timeoutMs: 'none',
      idleTimeoutMs,
      timeoutMessage: `no progress for ${idleTimeoutMs / 1000} s${timeoutOption ? ` (${timeoutOption})` : ''}`,
    }).then((message) => toResponse(message, method === 'GET' && !/[?&](list-type|location)=/.test(String(url))));
