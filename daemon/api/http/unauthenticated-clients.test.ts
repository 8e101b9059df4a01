// Which connections to the API's port stay under the limits of transport/connection-limits.ts.
import { once } from 'node:events';
import { connect as connectHttp2 } from 'node:http2';
import type { Socket } from 'node:net';
import t from 'tap';
import { unauthenticatedConnections } from '../../transport/connection-limits.ts';
import { dialTls } from '../../transport/dial.ts';
import { tunnelAlpn } from '../../transport/tunnel/tunnel.ts';
import { startTestingServer } from '../testing/server.ts';

let lastAccepted: Socket;
const divert = (_: string, socket: Socket): boolean => {
  lastAccepted = socket;
  return false;
};
const server = await startTestingServer({ settings: { divert } });
t.teardown(server.stop);
const target = { host: '127.0.0.1', port: Number(new URL(server.api.url).port), ca: server.ca };

/** Sends the text on a new connection, and returns whether that is limited once the server has replied. */
async function isLimitedAfter(text: string, tls: object = {}): Promise<boolean> {
  const socket = await dialTls({ ...target, ...tls }, 60_000);
  socket.write(text);
  await once(socket, 'data');
  const isLimited = unauthenticatedConnections.has(lastAccepted);
  socket.destroy();
  return isLimited;
}

const get = (path: string, headers = ''): string => `GET ${path} HTTP/1.1\r\nHost: x\r\n${headers}\r\n`;

await t.test('only valid credentials free a connection of the limits', async (t) => {
  t.ok(await isLimitedAfter(get('/readyz')), 'a health check');
  t.ok(await isLimitedAfter(get('/api', 'Authorization: Bearer wrong\r\n')), 'a wrong token');
  t.notOk(await isLimitedAfter(get('/api'), server.admin), 'an administrator');
  const node = server.clientCertificate('system:node:a', ['system:nodes']);
  t.notOk(await isLimitedAfter('', { ...node, ALPNProtocols: [tunnelAlpn] }), "a node's tunnel");
});

await t.test('HTTP/2 requests whose responses are never read cost their connection', async (t) => {
  const options = { ca: server.ca, settings: { initialWindowSize: 0 }, maxSessionMemory: 100 };
  const sessions = [0, 1, 2].map(() => connectHttp2(server.api.url, options).on('error', () => {}));
  t.teardown(() => sessions.map((session) => session.destroy()));
  const headers = { ':path': '/livez', padding: '~'.repeat(50_000) };
  for (const session of sessions)
    for (let count = 0; count < 240; count++) session.request(headers).on('error', () => {});

  await t.resolves(Promise.race(sessions.map((session) => new Promise((closed) => session.on('close', closed)))));
});
