import { spawn } from 'node:child_process';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { installOnHost } from '../../../scripts/lib/debian.ts';
import type { Namespace } from '../../harness/namespace.ts';
import type { Teardown } from '../../harness/test-node.ts';

const port = 5000;
const passedHeaders = ['content-type', 'content-length', 'docker-content-digest'];

/** Serves the registry at `upstream` on `host`, as the only thing outside that the nodes can reach. Returns its URL there. */
export function relayRegistry(scope: Teardown, scratch: string, host: Namespace, upstream: string): string {
  installOnHost(['socat']);
  const socket = join(scratch, 'registry.sock');
  const server = createServer(async ({ method, url, headers: { accept = '*/*' } }, response) => {
    if (!['GET', 'HEAD'].includes(method) || !url.startsWith('/v2/')) return response.writeHead(405).end();
    try {
      // fetch follows a registry's redirects to its storage.
      const headers = { accept, 'accept-encoding': 'identity' };
      const answer = await fetch(upstream.replace(/\/$/, '') + url, { method, headers });
      response.writeHead(
        answer.status,
        [...answer.headers].filter(([name]) => passedHeaders.includes(name)),
      );
      await pipeline(answer.body ?? [], response);
    } catch (error) {
      console.error(`${upstream}${url}: ${error.cause ?? error}`);
      response.destroy();
    }
  }).listen(socket);
  const socat = spawn(
    ...host.enter(['socat', '-b262144', `TCP-LISTEN:${port},fork,backlog=128`, `UNIX-CONNECT:${socket}`]),
    { stdio: 'ignore' },
  );
  scope.teardown(async () => {
    socat.kill();
    server.close().closeAllConnections();
  });
  return `http://${host.address}:${port}`;
}
