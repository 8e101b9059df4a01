import type { IncomingHttpHeaders } from 'node:http';
import { setTimeout as delay } from 'node:timers/promises';
import type { Client } from 'acme-client';
import { backoffMs } from '../lib/backoff.ts';
import { errorMessage } from '../lib/errors.ts';
import { sendRequest, targetOf, textChunks } from '../transport/http/client.ts';
import type { ProxyAgent } from '../transport/http/proxy-agent.ts';
import { AcmeError, type AcmeProblem, describeProblem, problemType, retryAfterMs } from './acme-error.ts';

type Library = typeof import('acme-client');

export interface SessionOptions {
  /** The URL of the directory. */
  readonly server: string;
  readonly accountKey: string;
  readonly agent: ProxyAgent;
  readonly signal: AbortSignal;
}

/** What the library expects of its HTTP client. */
interface Response {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly data: unknown;
}

const requestTimeoutMs = 60_000;
const maxResponseBytes = 1 << 20;
const pollBackoff = { initialMs: 100, maxMs: 5000 };
const pollTimeoutMs = 120_000;

export async function openSession(options: SessionOptions): Promise<AcmeSession> {
  const file = new URL(`./acme-library.${import.meta.url.endsWith('.ts') ? 'ts' : 'js'}`, import.meta.url);
  return new AcmeSession((await import(file.href)).default, options);
}

/** The ACME library on Balsa's HTTP client, for one attempt. */
export class AcmeSession {
  readonly client: Client;
  readonly crypto: Library['crypto'];
  readonly #options: SessionOptions;
  /** The longest `Retry-After` since the last pause. */
  #pauseMs = 0;

  constructor(library: Library, options: SessionOptions) {
    this.#options = options;
    this.crypto = library.crypto;
    this.client = new library.Client({ directoryUrl: options.server, accountKey: options.accountKey });
    // The library's own requests cannot be cancelled, sleep through Retry-After, and lose the problem document.
    Object.assign(Reflect.get(this.client, 'http'), {
      request: (url: string, method: string, { data }: { data?: object } = {}) => this.#request(url, method, data),
    });
  }

  /** Repeats `read` until `isDone`, no faster than the server asks. */
  async poll<T>(read: () => Promise<T>, isDone: (value: T) => boolean): Promise<T> {
    const deadline = performance.now() + pollTimeoutMs;
    for (let round = 0; ; round++) {
      const pauseMs = Math.max(this.#pauseMs, backoffMs(round, pollBackoff));
      if (performance.now() + pauseMs > deadline)
        throw new AcmeError('the ACME server is still working on the order', { isOutage: true, retryAfterMs: pauseMs });
      this.#pauseMs = 0;
      await delay(pauseMs, undefined, { signal: this.#options.signal });
      const value = await read();
      if (isDone(value)) return value;
    }
  }

  async #request(url: string, method: string, body: object | undefined): Promise<Response> {
    const response = await this.#send(new URL(url), method, body);
    const { status, headers } = response;
    const problem = response.data as AcmeProblem | undefined;
    const waitMs = retryAfterMs(headers['retry-after'], headers.date, Date.now());
    const isOutage = status >= 500;
    if (url === this.#options.server && !isOutage && status !== 429 && !Object(response.data).newOrder)
      throw new AcmeError(`${url} is not an ACME directory (status ${status}): check --acme-server`);
    // The library repeats a request whose nonce was refused.
    if (status < 300 || problemType(problem) === 'badNonce') {
      this.#pauseMs = Math.max(this.#pauseMs, waitMs ?? 0);
      return response;
    }
    const message = `the ACME server answers ${status}: ${describeProblem(problem)}`;
    throw new AcmeError(message, { isOutage, retryAfterMs: waitMs, problem });
  }

  async #send(url: URL, method: string, body: object | undefined): Promise<Response> {
    const { agent, signal } = this.#options;
    if (url.protocol !== 'https:') throw new AcmeError(`the ACME server refers to ${url}, which is not HTTPS`);
    try {
      const response = await sendRequest({
        ...targetOf(url),
        agent,
        method: method.toUpperCase(),
        headers: { 'user-agent': 'balsa node-acme-client', ...(body && { 'content-type': 'application/jose+json' }) },
        body: body && JSON.stringify(body),
        // A nonce is accepted once.
        isIdempotent: true,
        timeoutMs: requestTimeoutMs,
        signal,
      });
      let text = '';
      for await (const chunk of textChunks(response, maxResponseBytes)) text += chunk;
      const { statusCode: status = 0, headers } = response;
      return { status, headers, data: /^\s*\{/.test(text) ? JSON.parse(text) : text };
    } catch (error) {
      const { code = '' } = error as NodeJS.ErrnoException;
      const advice = /SELF_SIGNED|UNABLE_TO_/.test(code) ? ' (name its CA with --acme-ca-file)' : '';
      const message = `no answer from the ACME server ${url.host}: ${errorMessage(error) || code}${advice}`;
      throw new AcmeError(message, { isOutage: true });
    }
  }
}
