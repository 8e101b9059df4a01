// The resources of an ACME server: RFC 8555, 7.
import { setTimeout as delay } from 'node:timers/promises';
import { backoffMs } from '../lib/backoff.ts';
import { createHostsRequest } from '../transport/tls/certificate.ts';
import { AcmeError, type AcmeProblem } from './acme-error.ts';
import { AcmeRequests, type AcmeResponse, type RequestOptions } from './acme-requests.ts';

export interface SessionOptions extends RequestOptions {
  readonly email: string;
}

export interface Order {
  readonly url: string;
  readonly status: 'pending' | 'ready' | 'processing' | 'valid' | 'invalid';
  readonly identifiers: readonly { readonly value: string }[];
  readonly authorizations: readonly string[];
  readonly finalize: string;
  readonly certificate?: string;
  readonly error?: AcmeProblem;
}

export interface Authorization {
  readonly url: string;
  readonly status: string;
  readonly identifier: { readonly value: string };
  readonly challenges: readonly Challenge[];
}

export interface Challenge {
  readonly url: string;
  readonly type: string;
  readonly status: string;
  readonly token: string;
  readonly error?: AcmeProblem;
}

const pollBackoff = { initialMs: 100, maxMs: 5000 };
const pollTimeoutMs = 120_000;

function locationOf({ headers: { location } }: AcmeResponse, what: string): string {
  if (location === undefined) throw new AcmeError(`the ACME server names no URL for the ${what}`, { isOutage: true });
  return location;
}

function resourceOf<T extends { readonly url: string }>({ data }: AcmeResponse, url: string): T {
  if (typeof data === 'string') throw new AcmeError(`the ACME server has sent no JSON for ${url}`, { isOutage: true });
  return { ...data, url } as T;
}

/** Registers the key's account, or brings its address up to date. */
export async function openSession(options: SessionOptions): Promise<AcmeSession> {
  const requests = new AcmeRequests(options);
  const account = { termsOfServiceAgreed: true, contact: [`mailto:${options.email}`] };
  const response = await requests.post((await requests.directory()).newAccount, account);
  requests.accountUrl = locationOf(response, 'account');
  // The server ignores the fields of a request that finds an existing account.
  if (response.status === 200) await requests.post(requests.accountUrl, account);
  return new AcmeSession(requests, options.signal);
}

/** An account's exchanges with the ACME server, for one attempt. */
export class AcmeSession {
  readonly #requests: AcmeRequests;
  readonly #signal: AbortSignal;
  /** The longest `Retry-After` since the last pause. */
  #pauseMs = 0;

  constructor(requests: AcmeRequests, signal: AbortSignal) {
    this.#requests = requests;
    this.#signal = signal;
  }

  async createOrder(hosts: readonly string[]): Promise<Order> {
    const identifiers = hosts.map((value) => ({ type: 'dns', value }));
    const response = await this.#post((await this.#requests.directory()).newOrder, { identifiers });
    return resourceOf(response, locationOf(response, 'order'));
  }

  async getOrder(url: string): Promise<Order> {
    return resourceOf(await this.#post(url), url);
  }

  async getAuthorization(url: string): Promise<Authorization> {
    return resourceOf(await this.#post(url), url);
  }

  /** The answer to an HTTP-01 challenge. */
  async keyAuthorization({ token }: Challenge): Promise<string> {
    return `${token}.${await this.#requests.thumbprint()}`;
  }

  /** Asks the server to validate a challenge. */
  async completeChallenge({ url }: Challenge): Promise<void> {
    await this.#post(url, {});
  }

  /** Asks for a certificate for `key`, which is PEM. */
  async finalizeOrder({ url, identifiers, finalize }: Order, key: string): Promise<Order> {
    const csr = await createHostsRequest(identifiers.map(({ value }) => value).sort(), key);
    return resourceOf(await this.#post(finalize, { csr: csr.toString('base64url') }), url);
  }

  /** Returns the PEM chain of a valid order. */
  async getCertificate({ certificate = '' }: Order): Promise<string> {
    return String((await this.#post(certificate)).data);
  }

  /** Repeats `read` until `isDone`, no faster than the server asks. */
  async poll<T>(read: () => Promise<T>, isDone: (value: T) => boolean): Promise<T> {
    const deadline = performance.now() + pollTimeoutMs;
    for (let round = 0; ; round++) {
      const pauseMs = Math.max(this.#pauseMs, backoffMs(round, pollBackoff));
      if (performance.now() + pauseMs > deadline)
        throw new AcmeError('the ACME server is still working on the order', { isOutage: true, retryAfterMs: pauseMs });
      this.#pauseMs = 0;
      await delay(pauseMs, undefined, { signal: this.#signal });
      const value = await read();
      if (isDone(value)) return value;
    }
  }

  async #post(url: string, payload?: object): Promise<AcmeResponse> {
    const response = await this.#requests.post(url, payload);
    this.#pauseMs = Math.max(this.#pauseMs, response.retryAfterMs ?? 0);
    return response;
  }
}
