// This runs on the archive's Node.js, whose streams give out one chunk at a time.
import { once } from 'node:events';
import { createServer, request } from 'node:http';
import t from 'tap';
import { Http1Exchange } from '../../../daemon/api/http/http1-exchange.ts';
import { soon } from '../../../daemon/lib/testing/eventually.ts';
import { listenOnLoopback } from '../../../daemon/lib/testing/listen.ts';

t.test('a body that has arrived in parts while its request waited is read whole', async (t) => {
  const server = createServer();
  const port = await listenOnLoopback(server);
  t.teardown(() => server.close());
  const sent = request({ host: '127.0.0.1', port, method: 'POST', headers: { 'content-length': 4 }, agent: false });
  sent.write('ab');
  const [received, response] = await once(server, 'request');
  await soon('the first part', () => received.readableLength === 2);
  sent.end('cd');
  await soon('the second part', () => received.readableLength === 4);

  const exchange = new Http1Exchange(received, response);
  t.equal(String(await exchange.readBody(100)), 'abcd');
  exchange.respond(200, {}, '');
  (await once(sent, 'response'))[0].resume();
});
