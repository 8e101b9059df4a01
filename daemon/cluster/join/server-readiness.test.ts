import { once } from 'node:events';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import t from 'tap';
import { until } from '../../lib/testing/eventually.ts';
import { createCa, issue } from '../../transport/tls/certificate.ts';
import { Readiness } from './server-readiness.ts';

t.test('a slow server counts as not ready until it answers, and gets no further connections', async (t) => {
  const ca = await createCa('kubernetes', new Date());
  const pair = await issue(ca, { commonName: 'x', names: ['127.0.0.1'], usages: ['server'], days: 1 }, new Date());
  let connections = 0;
  const server = createServer(pair).on('connection', () => connections++);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const url = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const readiness = new Readiness({ servers: [url, 'https://127.0.0.1:1'], tls: { ca: ca.cert, ...pair } }, () => {});
  t.teardown(() => {
    readiness.stop();
    server.close();
  });
  const [, response] = await once(server, 'request');
  await until(() => !readiness.isReady(url));
  response.end();
  await until(() => readiness.isReady(url));
  t.equal(connections, 1);
});
