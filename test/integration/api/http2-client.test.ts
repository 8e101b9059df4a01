// Versions of Node.js differ in how HTTP/2 streams end, so these run on the shipped one.
import { createServer } from 'node:http2';
import t from 'tap';
import { pods } from '../../../daemon/apimachinery/types/resources.ts';
import { Http2Pool } from '../../../daemon/client/http2-pool.ts';
import { createHttpsClient } from '../../../daemon/client/https-client.ts';
import { textOf } from '../../../daemon/client/rest-client.ts';
import { listenOnLoopback } from '../../../daemon/lib/testing/listen.ts';

const body = '{"type":"ADDED","object":{}}\n{"type":"MODI';
const server = createServer((_, response) => response.end(body));
const port = await listenOnLoopback(server);
t.teardown(() => void server.close());
const servers = [`http://127.0.0.1:${port}`];

t.test('a response that is complete before it is read arrives whole', async (t) => {
  const pool = new Http2Pool({ servers, tls: {} });
  t.teardown(() => pool.close());
  const ask = () => pool.request({ method: 'GET', path: '/', headers: {} });
  const first = await ask();
  t.equal(await textOf((await ask()).stream), body);
  t.equal(await textOf(first.stream), body);
});

t.test('a watch that is cut within an event ends after the last whole one', async (t) => {
  const client = createHttpsClient({ servers, tls: { ca: '' } });
  t.teardown(() => client.close());
  const types: string[] = [];
  for await (const { type } of client.watch(pods, {})) types.push(type);
  t.same(types, ['ADDED']);
});
