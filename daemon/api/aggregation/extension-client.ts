import type { IncomingMessage } from 'node:http';
import type { Identity } from '../../apimachinery/identity.ts';
import { RestClient, type RestRequest, type RestResponse, statusError, textOf } from '../../client/rest-client.ts';
import { errorMessage } from '../../lib/errors.ts';
import { sendRequest, textChunks } from '../../transport/http/client.ts';
import type { TextTarget } from '../http/get-text.ts';
import { internalError, serviceUnavailable } from '../status-errors.ts';

const requestTimeoutMs = 10_000;
/** A watch is restarted this often, because a dead connection looks like a quiet one. */
const watchTimeoutMs = 5 * 60_000;
const maxResponseBytes = 64 * 2 ** 20;

type Connection = Omit<TextTarget, 'path'>;

/** Carries the requests of an in-process client to an aggregated API server. */
export class ExtensionClient extends RestClient {
  readonly identity: Identity;
  readonly #connection: Connection;

  constructor(identity: Identity, connection: Connection) {
    super();
    this.identity = identity;
    this.#connection = connection;
  }

  protected async send(request: RestRequest): Promise<RestResponse> {
    const response = await this.#request(request);
    const stream = Object.assign(textChunks(response, maxResponseBytes), { close: () => response.destroy() });
    const code = response.statusCode ?? 0;
    if (code >= 200 && code < 300) return { stream };
    const text = await textOf(stream);
    // A 404 without a Status may come from a proxy or a server that is starting, so it is no NotFound.
    throw (
      statusError(code, text) ??
      internalError(`an extension server answered ${code} to ${request.method} ${request.path}: ${text.slice(0, 200)}`)
    );
  }

  #request(request: RestRequest): Promise<IncomingMessage> {
    const { method, path, body, contentType, signal, isWatch } = request;
    const headers = {
      ...this.#connection.headers,
      accept: 'application/json',
      ...(body === undefined ? {} : { 'content-type': contentType }),
    };
    const timeoutMs = isWatch ? watchTimeoutMs : requestTimeoutMs;
    return sendRequest({ ...this.#connection, method, path, headers, body, signal, timeoutMs }).catch((error) => {
      throw serviceUnavailable(`an extension server did not answer ${method} ${path}: ${errorMessage(error)}`);
    });
  }
}
