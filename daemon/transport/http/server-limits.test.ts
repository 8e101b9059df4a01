import { once } from 'node:events';
import { createServer } from 'node:http';
import { connect } from 'node:net';
import t from 'tap';
import { listenOnLoopback } from '../../lib/testing/listen.ts';
import { connectionLimits, requestBytes, unauthenticatedConnections } from '../connection-limits.ts';
import { limitConnections } from './server-limits.ts';

const server = createServer((request, response) => {
  if (request.url === '/healthz') response.end('ok');
});
limitConnections(server);
const port = await listenOnLoopback(server);
t.teardown(() => server.close().closeAllConnections());

const padding = 'x'.repeat(15_000);
const beyondLimit = Math.ceil(connectionLimits.maxBufferedBytes / requestBytes([padding]));
const requestFor = (path: string): string => `GET ${path} HTTP/1.1\r\nHost: ${padding}\r\n\r\n`;
const dial = () => connect(port, '127.0.0.1').on('error', () => {});

t.test('requests that pile up cost their connection, and answered ones do not', async (t) => {
  const healthCheck = dial();
  const [accepted] = await once(server, 'connection');
  t.ok(unauthenticatedConnections.has(accepted));
  for (let count = 0; count < beyondLimit; count++) {
    healthCheck.write(requestFor('/healthz'));
    await once(healthCheck, 'data');
  }

  const pipelining = dial();
  pipelining.write(requestFor('/slow').repeat(beyondLimit));
  await new Promise((resolve) => pipelining.on('close', resolve));
  t.notOk(accepted.destroyed);
});
