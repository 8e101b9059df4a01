import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import { printNote } from '../common/markdown.ts';
import type { BenchServer } from './bench-server.ts';

/** In a thread of its own: V8 would compile Node's code for two servers at once, and worse for both. */
const bareServer = `
  const { parentPort, workerData } = require('node:worker_threads');
  const body = 'x'.repeat(1024);
  const server = require('node:https').createServer(workerData, (request, response) => response.end(body));
  server.listen(0, '127.0.0.1', () => parentPort.postMessage(server.address().port));
`;

/** Says how fast this machine is now: where processors are shared with others, that changes from one minute to the next. */
export async function printFloor(bench: BenchServer): Promise<void> {
  const worker = new Worker(bareServer, { eval: true, workerData: bench.server.servingCertificate('127.0.0.1') });
  const [port] = await once(worker, 'message');
  const { count, seconds } = await bench.run({ protocol: 'http/1.1', method: 'GET', path: '/', port });
  await worker.terminate();
  const rate = Math.round(count / seconds).toLocaleString('en');
  printNote(`Node's HTTPS server with nothing behind it: ${rate} per s.`);
}
