import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { Agent, createServer } from 'node:https';
import t from 'tap';
import { newCa, servingCertificate } from '../../api/testing/certificates.ts';
import { lastAnswer } from '../../lib/testing/eventually.ts';
import { requestText } from './client.ts';

/** Returns the seconds until the kernel probes the connection from one port to another. */
function secondsUntilProbe(from, to) {
  const hex = (port) => port.toString(16).toUpperCase().padStart(4, '0');
  const row = new RegExp(`:${hex(from)} \\w+:${hex(to)} 01 \\S+ 02:(\\w+)`).exec(readFileSync('/proc/net/tcp', 'utf8'));
  return row === null ? Number.POSITIVE_INFINITY : Number.parseInt(row[1], 16) / 100;
}

t.test("a request's first connection is probed while the server is silent", async (t) => {
  const issuer = newCa('servers');
  const server = createServer(servingCertificate(issuer, 'IP:127.0.0.1')).listen(0, '127.0.0.1');
  t.teardown(() => server.close());
  await once(server, 'listening');
  const { port } = server.address();
  const agent = new Agent({ ca: issuer.cert });
  const answer = requestText({ host: '127.0.0.1', port, path: '/', agent, timeoutMs: 'none', maxBytes: 10 });
  const [{ socket }, response] = await once(server, 'request');
  const seconds = await lastAnswer(
    async () => secondsUntilProbe(socket.remotePort, port),
    (found) => found <= 120,
    5000,
  );
  t.ok(seconds <= 120, `in ${seconds} s`);
  response.end();
  await answer;
});
