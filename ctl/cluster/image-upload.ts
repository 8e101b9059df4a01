// The two routes of an archive to a node. Both end in the API server's proxy to the kubelet, which authorizes and audits the upload.

import type { IncomingMessage } from 'node:http';
import { setTimeout as delay } from 'node:timers/promises';
import { apiError, isApiError } from '../../daemon/apimachinery/api-error.ts';
import { askForImages } from '../../daemon/control-api/images.ts';
import { successful } from '../../daemon/rpc/rest-response.ts';
import { grpcStatusOf } from '../../daemon/transport/grpc/http-status.ts';
import { GrpcError } from '../../daemon/transport/grpc/status.ts';
import { type HttpRequest, openRequest, requestText } from '../../daemon/transport/http/client.ts';
import { originOf } from '../../daemon/transport/http/proxy-environment.ts';
import { liveAgent } from '../../daemon/transport/tls/live-agent.ts';
import type { ImagesResponse, ImportImagesRequest } from '../../proto/generated/balsa/control/v1/images.ts';
import { type ConnectionFlags, directApiServers, kubeconfigOf } from '../client/connection.ts';
import { credentialsOf } from '../client/credentials/user-credentials.ts';
import { requestsAfter } from '../client/requests.ts';
import type { ImagesClient } from '../client/services.ts';

/** One archive on its way to one node. */
export interface Upload<Answer = ImagesResponse> {
  /** A refusal may come before the end of the archive. */
  readonly answer: Promise<Answer>;
  /** `done`: the chunk is not used any more. After a failure it may never be called. */
  write(chunk: Buffer, done: () => void): void;
  end(): void;
  cancel(): void;
}

/** `name`: for the archive's one image, or empty. `grants`: see images.proto. */
export type StartUpload = (node: string, name: string, grants?: string[]) => Upload;

type ApiServer = Pick<HttpRequest, 'host' | 'port' | 'agent' | 'headers'>;

const probeTimeoutMs = 3000;
/** As gRPC waits before it also tries the next address. */
const nextServerMs = 250;

function throughControlApi(client: ImagesClient, node: string, name: string, grants: string[]): Upload {
  const requests = requestsAfter<ImportImagesRequest>({ node, name, grants, chunk: Buffer.alloc(0) });
  const cancelled = new AbortController();
  const firstReply = async (): Promise<ImagesResponse> => {
    for await (const reply of client.import(requests, cancelled)) return reply;
    throw new Error('the server ended the import without an answer');
  };
  return {
    answer: firstReply(),
    // The caller frees the chunk, which may still be queued.
    write: (chunk, done) => requests.write({ node: '', name: '', grants: [], chunk: Buffer.from(chunk) }, done),
    end: () => requests.end(),
    cancel: () => cancelled.abort(),
  };
}

function throughApiServer(server: ApiServer, node: string, name: string, grants: string[]): Upload {
  let request: ReturnType<typeof openRequest> | undefined;
  const given = Object.entries({ name, grants: grants.join() }).filter(([, value]) => value !== '');
  const query = given.length === 0 ? '' : `?${new URLSearchParams(given)}`;
  const post = (path: string): Promise<IncomingMessage> =>
    new Promise((resolve, reject) => {
      const headers = { ...server.headers, accept: 'application/json', 'user-agent': 'balsactl' };
      request = openRequest('https', { ...server, method: 'POST', path: `${path}${query}`, headers })
        .on('response', resolve)
        .on('error', ({ message }) =>
          reject(apiError('ServiceUnavailable', `the API server does not answer: ${message}`)),
        );
    });
  return {
    answer: askForImages(node, (path) => post(path).then(successful))
      .catch((error: unknown) => {
        throw isApiError(error) ? new GrpcError(grpcStatusOf(error).code, error.message) : error;
      })
      .finally(() => request?.writableEnded || request?.destroy()),
    write: (chunk, done) => request?.write(chunk, done),
    end: () => request?.end(),
    cancel: () => request?.destroy(),
  };
}

/** The first that answers and accepts the user's credentials. */
async function findApiServer(flags: ConnectionFlags): Promise<ApiServer | undefined> {
  const kubeconfig = kubeconfigOf(flags);
  const { ca, tlsServerName, cert, token } = kubeconfig.context;
  // Any other credential may expire between two uploads, and the control API's client renews it.
  if (cert === undefined && token === undefined) return undefined;

  const { urls } = directApiServers(flags);
  const user = credentialsOf(kubeconfig);
  const headers = await user.headers();
  const agent = liveAgent({ ca, ...user.certificate() }, { servername: tlsServerName, rejectUnauthorized: true });
  const found = new AbortController();
  const { signal } = found;
  const probes = urls.map(async (url, index) => {
    await delay(index * nextServerMs, undefined, { signal });
    const { host, port } = originOf(new URL(url));
    const server = { host, port, agent, headers };
    const { code } = await requestText({
      ...server,
      path: '/api',
      timeoutMs: probeTimeoutMs,
      maxBytes: 65_536,
      signal,
    });
    if (code !== 200) throw new Error(`status ${code}`);
    return server;
  });
  // If the control API fails as well, its error is reported.
  const server = await Promise.any(probes).catch(() => undefined);
  found.abort();
  return server;
}

/** Prefers the API server's own port: relaying through the control API takes several times the CPU time. */
export async function chooseUploadRoute(flags: ConnectionFlags, client: ImagesClient): Promise<StartUpload> {
  const server = await findApiServer(flags);
  return (node, name, grants = []) =>
    server ? throughApiServer(server, node, name, grants) : throughControlApi(client, node, name, grants);
}

/** Adds a write that can be awaited, and that ends with the node's answer at the latest. */
export function paced<Answer>(upload: Upload<Answer>) {
  let isOver = false;
  let wake: (() => void) | undefined;
  return {
    ...upload,
    answer: upload.answer.finally(() => {
      isOver = true;
      wake?.();
    }),
    isOver: (): boolean => isOver,
    send: (chunk: Buffer): Promise<void> =>
      new Promise((resolve) => {
        wake = resolve;
        if (isOver) resolve();
        else upload.write(chunk, resolve);
      }),
  };
}
