import { EventEmitter } from 'node:events';
import { createServer } from 'node:https';
import t, { type Test } from 'tap';
import { eventually } from '../../lib/testing/eventually.ts';
import { requestText } from '../../transport/http/client.ts';
import { liveAgent } from '../../transport/tls/live-agent.ts';
import { listenDuring } from '../testing/backends.ts';
import { newCa, servingCertificate } from '../testing/certificates.ts';
import { dialSpdy } from './pass-through.ts';

const ca = newCa('kubelets');
const certificate = servingCertificate(ca, 'IP:127.0.0.1');

/** Leaves one idle connection to a server that announces `keepAlive`, and closes it only when an upgrade arrives on it. */
async function afterOneRequest(t: Test, keepAlive: string) {
  const used = new Set();
  const server = createServer({ ...certificate, keepAliveTimeout: 0 }, ({ socket }, response) => {
    used.add(socket.on('close', () => used.delete(socket)));
    response.setHeader('keep-alive', keepAlive).end();
  }).on('upgrade', (_, socket) => {
    if (used.has(socket)) socket.destroy();
    else socket.end('HTTP/1.1 101 OK\r\nConnection: Upgrade\r\nUpgrade: SPDY/3.1\r\n\r\n');
  });
  const port = await listenDuring(t, server);
  const upstream = {
    protocol: 'https',
    host: '127.0.0.1',
    port,
    path: '/',
    agent: liveAgent({ ca: ca.cert }),
  } as const;
  await requestText({ ...upstream, timeoutMs: 60_000, maxBytes: 1 });
  return { upstream, used };
}

t.test('an idle connection is dropped by the time that the server announces', async (t) => {
  const { used } = await afterOneRequest(t, 'timeout=2');
  await t.resolves(eventually('the client closes it', () => used.size === 0));
});

t.test('an upgrade takes a new connection, and verifies the server', async (t) => {
  const { upstream } = await afterOneRequest(t, 'timeout=100');
  const client = new EventEmitter();
  (await dialSpdy(upstream, 'v4.channel.k8s.io', client)).socket.resume();
  await t.rejects(dialSpdy({ ...upstream, agent: liveAgent({}) }, 'v4.channel.k8s.io', client), /certificate/);
});
