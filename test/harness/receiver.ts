import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import type { Namespace } from './namespace.ts';

const server = `require('http').createServer(async (request, response) => {
  console.log(JSON.stringify({ path: request.url, body: await require('stream/consumers').text(request) }));
  response.writeHead(request.url.startsWith('/absent') ? 404 : 200).end();
}).listen(8099, () => console.log('null'))`;

/** Starts an HTTP server that records its requests, and answers 404 below /absent. It ends with its namespace. */
export async function startReceiver(namespace: Namespace) {
  const child = spawn(...namespace.enter([process.execPath, '-e', server]), { stdio: ['ignore', 'pipe', 'inherit'] });
  const lines = createInterface({ input: child.stdout });
  await once(lines, 'line');

  const requests: { path: string; body: string }[] = [];
  lines.on('line', (line) => requests.push(JSON.parse(line)));
  return { url: `http://${namespace.address}:8099`, requests };
}
