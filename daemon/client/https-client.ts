import { X509Certificate } from 'node:crypto';
import type { ConnectionOptions } from 'node:tls';
import { type ApiError, apiError, type StatusReason, statusReasons } from '../apimachinery/api-error.ts';
import type { Identity } from '../apimachinery/identity.ts';
import { sleepUnlessAborted } from '../lib/bounded-wait.ts';
import type { Logger } from '../lib/logger.ts';
import type { ApiClient } from './api-client.ts';
import type { PingTimes } from './http2-liveness.ts';
import { ConnectionError, Http2Pool, type Http2Request, type Http2Response } from './http2-pool.ts';
import { RestClient, type RestRequest, statusError, textOf } from './rest-client.ts';
import type { ServerPicker } from './server-picker.ts';

export interface HttpsClientOptions {
  /** The servers' URLs, such as `https://10.0.0.1:6443`. If one is unreachable, the next is tried. */
  readonly servers: readonly string[] | ServerPicker;
  readonly ping?: PingTimes | undefined;
  readonly tls: {
    /** PEM of the CA that signed the servers' certificates. All of these are read for each connection. */
    readonly ca: string;
    /** PEM of the client's certificate and key; or else a token. */
    readonly cert?: string;
    readonly key?: string;
    readonly checkServerIdentity?: ConnectionOptions['checkServerIdentity'];
  };
  /** A bearer token, or what gives the current one. */
  readonly token?: string | (() => string);
  /** As whom the server knows this client; read from the certificate when absent. */
  readonly identity?: Identity;
  readonly userAgent?: string;
  /** Once aborted, no new connection is made or waited for. */
  readonly stopConnecting?: AbortSignal | undefined;
  readonly logger?: Logger;
}

export interface HttpsClient extends ApiClient, Pick<RestClient, 'openCollection'> {
  /** Ends all requests and watches. */
  close(): void;
}

/** A server that is overloaded says when to come again; so often the client does. */
const maxRetries = 10;
const maxRetryAfterSeconds = 30;

class Http2Client extends RestClient implements HttpsClient {
  readonly identity: Identity;
  readonly #pool: Http2Pool;
  readonly #token: string | (() => string) | undefined;
  readonly #userAgent: string;

  constructor(options: HttpsClientOptions) {
    super();
    this.identity = options.identity ?? identityOf(options.tls.cert);
    this.#token = options.token;
    this.#userAgent = options.userAgent ?? 'balsa';
    this.#pool = new Http2Pool({
      servers: options.servers,
      ping: options.ping,
      tls: options.tls,
      stopConnecting: options.stopConnecting,
      ...(options.logger === undefined ? {} : { logger: options.logger }),
    });
  }

  close(): void {
    this.#pool.close();
  }

  /** The response once it is a good one. What a server did not do, or asks to be asked again later, is tried again. */
  protected async send(request: RestRequest): Promise<Http2Response> {
    const { contentType, accept = 'application/json', prefer, ...rest } = request;
    for (let attempt = 0; ; attempt++) {
      const token = typeof this.#token === 'function' ? this.#token() : this.#token;
      const sent: Http2Request = {
        ...rest,
        headers: {
          accept,
          'user-agent': this.#userAgent,
          ...(contentType === undefined ? {} : { 'content-type': contentType }),
          ...(prefer === undefined ? {} : { prefer }),
          ...(token === undefined ? {} : { authorization: `Bearer ${token}` }),
        },
      };
      let response: Http2Response;
      try {
        response = await this.#pool.request(sent);
      } catch (error) {
        if (!(error instanceof ConnectionError)) {
          throw error;
        }
        // Reading twice does no harm; writing twice may.
        if (attempt === 0 && (error.unsent || request.method === 'GET')) {
          continue;
        }
        throw apiError('ServiceUnavailable', error.message);
      }
      if (response.status < 400) {
        return response;
      }
      const failure = failureOf(response.status, await textOf(response.stream));
      const wait = Number(response.headers['retry-after']);
      if (response.status === 429 && wait > 0 && attempt < maxRetries) {
        await sleepUnlessAborted(Math.min(wait, maxRetryAfterSeconds) * 1000, request.signal);
        request.signal?.throwIfAborted();
        continue;
      }
      throw failure;
    }
  }
}

/** The `Status` of a failed request, made up when the body holds none (a proxy answered, not the API). */
function failureOf(code: number, body: string): ApiError {
  const error = statusError(code, body);
  if (error !== undefined) return error;
  const reasons = Object.entries(statusReasons) as [StatusReason, number][];
  const reason = reasons.find(([, known]) => known === code)?.[0] ?? '';
  return apiError(reason, body.trim().slice(0, 1024) || `the server answered ${code}`, undefined, code);
}

/** The common name is the user, the organizations are its groups. */
function identityOf(cert: string | undefined): Identity {
  if (cert === undefined) {
    return { name: '', groups: [] };
  }
  const parts = new X509Certificate(cert).subject.split('\n');
  const valuesOf = (field: string): string[] =>
    parts.filter((part) => part.startsWith(`${field}=`)).map((part) => part.slice(field.length + 1));
  return { name: valuesOf('CN').at(-1) ?? '', groups: valuesOf('O') };
}

/** A client of one or more API servers over HTTP/2 and TLS, with a certificate or a token. */
export function createHttpsClient(options: HttpsClientOptions): HttpsClient {
  return new Http2Client(options);
}
