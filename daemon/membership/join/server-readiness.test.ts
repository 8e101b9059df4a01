import { once } from 'node:events';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import t from 'tap';
import { createLogger } from '../../lib/logger.ts';
import { until } from '../../lib/testing/eventually.ts';
import { createCa, issue } from '../../transport/tls/certificate.ts';
import { ServerChoice } from './server-choice.ts';
import { Readiness } from './server-readiness.ts';

t.test('a slow server counts as not ready until it answers, and gets no further connections', async (t) => {
  const ca = await createCa('kubernetes', new Date());
  const pair = await issue(ca, { commonName: 'x', names: ['127.0.0.1'], usages: ['server'], days: 1 }, new Date());
  let connections = 0;
  const server = createServer(pair).on('connection', () => connections++);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const url = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const servers = [url, 'https://127.0.0.1:1'];
  const choice = new ServerChoice({ nodeName: 'n', servers, logger: createLogger('test', 'silent') });
  const readiness = new Readiness({ choice, own: url, tls: { ca: ca.cert, ...pair } });
  t.teardown(() => {
    readiness.stop();
    server.close();
  });
  const [, response] = await once(server, 'request');
  await until(() => choice.isFailing(url));
  response.end();
  await until(() => !choice.isFailing(url));
  t.equal(connections, 1);
  t.notOk(choice.isFailing(servers[1]), 'a server that sends its status is not polled');
});
