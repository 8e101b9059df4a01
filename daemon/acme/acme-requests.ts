// Signed requests to an ACME server: RFC 8555, 6.
import { createPrivateKey, createPublicKey, type KeyObject } from 'node:crypto';
import type { IncomingHttpHeaders } from 'node:http';
import { calculateJwkThumbprint, FlattenedSign, type JWK } from 'jose';
import { errorMessage } from '../lib/errors.ts';
import { readText, sendRequest, targetOf } from '../transport/http/client.ts';
import type { ProxyAgent } from '../transport/http/proxy-agent.ts';
import { AcmeError, type AcmeProblem, describeProblem, problemType, retryAfterMs } from './acme-error.ts';

export interface RequestOptions {
  /** The URL of the directory. */
  readonly server: string;
  /** PEM, of an RSA or ECDSA key. */
  readonly accountKey: string;
  readonly agent: ProxyAgent;
  readonly signal: AbortSignal;
}

export interface Directory {
  readonly newNonce: string;
  readonly newAccount: string;
  readonly newOrder: string;
}

export interface AcmeResponse {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  /** A JSON object, or else the text. */
  readonly data: object | string;
  readonly retryAfterMs: number | undefined;
}

const requestTimeoutMs = 60_000;
const maxResponseBytes = 1 << 20;
const maxNonceRetries = 5;

/** The JWS algorithm by a key's curve, or else its type. */
const algorithms = new Map([
  ['P-256', 'ES256'],
  ['P-384', 'ES384'],
  ['P-521', 'ES512'],
  ['RSA', 'RS256'],
]);

const isRefusedNonce = ({ status, data }: AcmeResponse): boolean =>
  status === 400 && problemType(data as AcmeProblem) === 'badNonce';

function requireSuccess(response: AcmeResponse): AcmeResponse {
  const { status, retryAfterMs } = response;
  if (status < 300) return response;
  const problem = response.data as AcmeProblem;
  const isOutage = status >= 500 || isRefusedNonce(response);
  const message = `the ACME server answers ${status}: ${describeProblem(problem)}`;
  throw new AcmeError(message, { isOutage, retryAfterMs, problem });
}

/** Sends the requests of one account, one at a time. A failed request throws an `AcmeError`. */
export class AcmeRequests {
  /** Names the account in each request. Until it is set, the public key does. */
  accountUrl: string | undefined;
  readonly #options: RequestOptions;
  readonly #privateKey: KeyObject;
  readonly #publicKey: JWK;
  readonly #algorithm: string;
  #directory: Directory | undefined;
  /** The unused nonce of the last response. */
  #nonce: string | undefined;

  constructor(options: RequestOptions) {
    this.#options = options;
    this.#privateKey = createPrivateKey(options.accountKey);
    this.#publicKey = createPublicKey(this.#privateKey).export({ format: 'jwk' }) as JWK;
    const algorithm = algorithms.get(this.#publicKey.crv ?? this.#publicKey.kty ?? '');
    if (algorithm === undefined) throw new Error('the key must be RSA, or ECDSA with P-256, P-384 or P-521');
    this.#algorithm = algorithm;
  }

  /** The account key's thumbprint: RFC 7638. */
  thumbprint(): Promise<string> {
    return calculateJwkThumbprint(this.#publicKey);
  }

  async directory(): Promise<Directory> {
    if (this.#directory !== undefined) return this.#directory;
    const { server } = this.#options;
    const response = await this.#send(server, 'GET');
    const { status, data } = response;
    if (status < 500 && status !== 429 && !Object(data).newOrder)
      throw new AcmeError(`${server} is not an ACME directory (status ${status}): check --acme-server`);
    this.#directory = requireSuccess(response).data as Directory;
    return this.#directory;
  }

  /** Without a payload, this reads the resource (POST-as-GET). */
  async post(url: string, payload?: object): Promise<AcmeResponse> {
    for (let retries = 0; ; retries++) {
      const response = await this.#send(url, 'POST', await this.#sign(url, payload));
      if (!isRefusedNonce(response) || retries === maxNonceRetries) return requireSuccess(response);
    }
  }

  async #sign(url: string, payload: object | undefined): Promise<string> {
    const account = this.accountUrl === undefined ? { jwk: this.#publicKey } : { kid: this.accountUrl };
    const header = { alg: this.#algorithm, url, nonce: await this.#takeNonce(), ...account };
    const bytes = Buffer.from(payload === undefined ? '' : JSON.stringify(payload));
    return JSON.stringify(await new FlattenedSign(bytes).setProtectedHeader(header).sign(this.#privateKey));
  }

  async #takeNonce(): Promise<string> {
    if (this.#nonce === undefined) requireSuccess(await this.#send((await this.directory()).newNonce, 'HEAD'));
    const nonce = this.#nonce;
    this.#nonce = undefined;
    if (nonce === undefined) throw new AcmeError('the ACME server has sent no nonce', { isOutage: true });
    return nonce;
  }

  async #send(address: string, method: string, body?: string): Promise<AcmeResponse> {
    const { agent, signal } = this.#options;
    if (!URL.canParse(address)) throw new AcmeError("the ACME server's answer lacks a URL", { isOutage: true });
    const url = new URL(address);
    if (url.protocol !== 'https:') throw new AcmeError(`the ACME server refers to ${url}, which is not HTTPS`);
    try {
      const response = await sendRequest({
        ...targetOf(url),
        agent,
        method,
        headers: { 'user-agent': 'balsa', ...(body && { 'content-type': 'application/jose+json' }) },
        body,
        // A nonce is accepted once.
        isIdempotent: true,
        timeoutMs: requestTimeoutMs,
        signal,
      });
      const text = await readText(response, maxResponseBytes);
      const { statusCode: status = 0, headers } = response;
      this.#nonce = headers['replay-nonce']?.toString();
      const data = /^\s*\{/.test(text) ? JSON.parse(text) : text;
      return { status, headers, data, retryAfterMs: retryAfterMs(headers['retry-after'], headers.date, Date.now()) };
    } catch (error) {
      const { code = '' } = error as NodeJS.ErrnoException;
      const advice = /SELF_SIGNED|UNABLE_TO_/.test(code) ? ' (name its CA with --acme-ca-file)' : '';
      const message = `no answer from the ACME server ${url.host}: ${errorMessage(error) || code}${advice}`;
      throw new AcmeError(message, { isOutage: true });
    }
  }
}
