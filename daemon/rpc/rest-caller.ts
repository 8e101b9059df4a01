import type { IncomingMessage } from 'node:http';
import { Agent } from 'node:https';
import type { Duplex, Readable } from 'node:stream';
import { WebSocket } from 'ws';
import { apiError, isApiError } from '../apimachinery/api-error.ts';
import type { Identity } from '../apimachinery/identity.ts';
import { hostPort } from '../lib/host-port.ts';
import { sendRequest } from '../transport/http/client.ts';
import { liveAgent } from '../transport/tls/live-agent.ts';
import { failure, jsonOf, type RestResponse, successful } from './rest-response.ts';

export interface RestRequest {
  readonly method: 'GET' | 'PATCH' | 'DELETE' | 'POST' | 'PUT';
  readonly path: string;
  readonly query?: Readonly<Record<string, string | undefined>>;
  readonly accept?: string;
  readonly contentType?: string;
  readonly body?: string;
  /** In place of `body`: bytes of unknown length. */
  readonly upload?: Readable;
  /** Reads the answer of `json`. Default: `JSON.parse`, which rounds long integers. */
  readonly parse?: (text: string) => unknown;
  readonly signal?: AbortSignal;
}

/** The Kubernetes API in its wire form, as one caller sees it. The control API adds nothing to what that caller may do. */
export interface RestCaller {
  readonly identity: Identity;
  /** Resolves on a 2xx answer, whose body is still to be read; throws ApiError otherwise. */
  stream(request: RestRequest): Promise<RestResponse>;
  json<T>(request: RestRequest): Promise<{ status: number; value: T }>;
  /** Resolves with an open connection, paused; throws ApiError when it is refused. */
  webSocket(path: string, query: URLSearchParams, protocols: readonly string[]): Promise<WebSocket>;
}

export interface RestEndpoint {
  readonly host: string;
  readonly port: number;
  /** With the certificate of a user who may impersonate. */
  readonly tls: { readonly ca: string; readonly cert: string; readonly key: string };
}

/** The path of a kubelet's route behind the API's proxy, which authorizes the caller for `nodes/proxy`. */
export function kubeletProxyPath(node: string, route: 'images' | 'image-source'): string {
  if (/^[a-z0-9][a-z0-9.-]*$/.test(node)) return `/api/v1/nodes/${node}/proxy/${route}`;
  throw apiError('BadRequest', `${JSON.stringify(node)} is not the name of a node`);
}

/** How a caller's requests reach the API. */
interface Route {
  readonly agent: Agent;
  readonly host: string;
  readonly port: number;
  readonly headers?: Readonly<Record<string, string | string[]>>;
}

// A deletion has no field manager, so the history names its user agent.
const headersOf = (route: Route) => ({ 'user-agent': 'balsactl', ...route.headers });

const unanswered = (error: Error): Error =>
  isApiError(error) ? error : apiError('ServiceUnavailable', `the API server does not answer: ${error.message}`);

function send(route: Route, options: RestRequest): Promise<IncomingMessage> {
  const query = new URLSearchParams(
    Object.entries(options.query ?? {}).filter((entry): entry is [string, string] => entry[1] !== undefined),
  );
  const headers: Record<string, string | string[]> = {
    ...headersOf(route),
    accept: options.accept ?? 'application/json',
  };
  if (options.body !== undefined) headers['content-type'] = options.contentType ?? 'application/json';
  return sendRequest({
    ...route,
    method: options.method,
    path: query.size === 0 ? options.path : `${options.path}?${query}`,
    headers,
    body: options.upload ?? options.body,
    signal: options.signal,
    // The API server, in this process, applies --request-timeout to all but streams.
    timeoutMs: 'none',
  }).catch((error) => {
    throw unanswered(error);
  });
}

function openSocket(
  route: Route,
  path: string,
  query: URLSearchParams,
  protocols: readonly string[],
): Promise<WebSocket> {
  const url = `wss://${hostPort(route.host, route.port)}${path}?${query}`;
  const socket = new WebSocket(url, [...protocols], { agent: route.agent, headers: headersOf(route) });
  return new Promise((resolve, reject) => {
    socket.on('unexpected-response', (_, response) => {
      // The handler of this event must close the connection. Nothing awaits the socket, so its errors are ignored.
      socket.on('error', () => {});
      failure(response)
        .then(reject, reject)
        .finally(() => socket.terminate());
    });
    socket.on('open', () => {
      socket.pause();
      resolve(socket);
    });
    socket.on('error', (error) => reject(unanswered(error)));
  });
}

function restCaller(identity: Identity, route: Route): RestCaller {
  const stream = async (options: RestRequest): Promise<RestResponse> => successful(await send(route, options));
  return {
    identity,
    stream,
    webSocket: async (path, query, protocols) => openSocket(route, path, query, protocols),
    async json<T>(options: RestRequest) {
      const { status, body } = await stream(options);
      return { status, value: (await jsonOf(body, options.path, options.parse)) as T };
    },
  };
}

/** A caller within the API server's process. `connect` opens a connection whose requests are those of `identity`. */
export function inProcessCaller(identity: Identity, connect: () => Duplex): RestCaller {
  const agent = new Agent();
  agent.createConnection = connect;
  return restCaller(identity, { agent, host: 'localhost', port: 443 });
}

/** Callers in another process than the API server's. Each makes its requests over TLS, by impersonation. */
export function createRestCallers({ host, port, tls }: RestEndpoint): {
  as(identity: Identity): RestCaller;
  close(): void;
} {
  const agent = liveAgent(tls);
  return {
    as(identity) {
      const headers = { 'impersonate-user': identity.name, 'impersonate-group': [...identity.groups] };
      return restCaller(identity, { agent, host, port, headers });
    },
    close: () => agent.destroy(),
  };
}
