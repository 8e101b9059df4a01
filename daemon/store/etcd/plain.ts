import { answerNotFound, type GrpcMethod, type PlainHandler, type PlainResponse } from '../../transport/grpc/server.ts';
import { type EmbeddedStore, etcdVersion } from '../embedded/embedded-store.ts';
import { serveHealth } from './health.ts';
import { sendJson } from './send-json.ts';

async function serveMetrics(store: EmbeddedStore, response: PlainResponse): Promise<void> {
  const text = await (await import('./metrics.ts')).storeMetrics(store);
  response.writeHead(200, { 'content-type': 'text/plain; version=0.0.4; charset=utf-8' });
  response.end(text);
}

/** Serves etcd's non-gRPC endpoints: health, version, metrics, and the JSON API. */
export function plainHandler(store: EmbeddedStore, methods: ReadonlyMap<string, GrpcMethod>): PlainHandler {
  return (request, response) => {
    const path = (request.url ?? '/').split('?')[0]!;
    const fail = (error: unknown): void => void response.destroy(error as Error);
    if (path === '/version') sendJson(response, 200, { etcdserver: etcdVersion, etcdcluster: etcdVersion });
    else if (path === '/health') serveHealth(store, request, response).catch(fail);
    else if (path === '/metrics') serveMetrics(store, response).catch(fail);
    else if (path.startsWith('/v3/') || path.startsWith('/v3beta/')) {
      // Few speak JSON with a store: only then is loaded what it takes.
      const route = path.replace(/^\/v3(beta)?/, '');
      import('./gateway.ts').then(({ serveJson }) => serveJson(methods, route, request, response), fail);
    } else answerNotFound(request, response);
  };
}
