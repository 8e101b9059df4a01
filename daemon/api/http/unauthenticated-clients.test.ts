// Which connections to the API's port stay under the limits of transport/connection-limits.ts.

import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { connect as connectHttp2 } from 'node:http2';
import type { Socket } from 'node:net';
import t from 'tap';
import { maxLineBytes } from '../../lib/log-length.ts';
import { eventually } from '../../lib/testing/eventually.ts';
import { unauthenticatedConnections } from '../../transport/connection-limits.ts';
import { dialTls } from '../../transport/dial.ts';
import { tunnelAlpn } from '../../transport/tunnel/tunnel.ts';
import { serveApi } from '../testing/serve-api.ts';
import { bindRole } from '../testing/set-up.ts';

let lastAccepted: Socket;
const divert = (_: string, socket: Socket): boolean => {
  lastAccepted = socket;
  return false;
};
const directory = t.testdir({ policy: 'apiVersion: audit.k8s.io/v1\nkind: Policy\nrules: [{level: Metadata}]' });
const audit = { policyFile: `${directory}/policy`, logPath: `${directory}/audit.log` };
const { server, http: admin } = await serveApi(t, { settings: { divert, audit } });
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

await t.test('a long request without credentials leaves a short audit record', async (t) => {
  const hops = `X-Forwarded-For: ${'192.0.2.1,'.repeat(5000)}\r\n`;
  await isLimitedAfter(get(`/api/v1/nodes/${'long'.repeat(50_000)}`, hops));
  const record = await eventually('the record', async () => {
    const lines = (await readFile(audit.logPath, 'utf8')).split('\n').slice(0, -1);
    return lines.find((line) => line.includes('longlong') && line.includes('ResponseComplete'));
  });
  t.ok(record.length < maxLineBytes, `${record.length} bytes`);
  t.equal(JSON.parse(record).sourceIPs.at(-1), '127.0.0.1');
});

await t.test('an anonymous watch has no deadline if it is allowed', async (t) => {
  const watch = get('/api/v1/namespaces?watch=1');
  t.ok(await isLimitedAfter(watch));
  await bindRole(admin, 'cluster-admin', 'system:anonymous');
  await eventually('the watch is allowed', async () => !(await isLimitedAfter(watch)));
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
