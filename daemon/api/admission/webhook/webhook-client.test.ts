import { createServer } from 'node:https';
import { json } from 'node:stream/consumers';
import t from 'tap';
import { createCa } from '../../../../sdk/test-cluster/process/certificate.ts';
import { listenOnLoopback } from '../../../lib/testing/listen.ts';
import { WebhookClient } from './webhook-client.ts';

t.test('paths and caBundles are read as by client-go, and redirects stay on the server', async (t) => {
  const ca = createCa('ca');
  const redirects = { '/slash': '/slash/', '/loop': '/loop', '/away': 'http://127.0.0.1:0/' };
  const pair = ca.issue({ commonName: 'webhook', names: ['127.0.0.1'], usages: ['server'] });
  const server = createServer(pair, async (request, response) => {
    const [body, location] = [await json(request), redirects[request.url]];
    if (location) response.writeHead(308, { location });
    response.end(JSON.stringify({ path: request.url, body }));
  });
  const port = await listenOnLoopback(server);
  const client = new WebhookClient(undefined as never, undefined as never);
  t.teardown(() => {
    client.stop();
    server.close();
  });
  const origin = `https://127.0.0.1:${port}`;
  const post = (path: string, trusted = ca.cert) =>
    client.post({ url: origin + path, caBundle: btoa(trusted) }, { a: 1 }, 30_000, false);

  for (const [given, path] of Object.entries({ '': '/', '//a': '/a', '/a//b/': '/a/b', '/slash/': '/slash/' }))
    t.same(await post(given), { path, body: { a: 1 } });
  await t.rejects(post('/loop'), /stopped after 10 redirects/);
  await t.rejects(post('/away'), /is not followed/);
  await t.resolves(post('/', pair.cert), "the server's own certificate");
  const sibling = ca.issue({ commonName: 'webhook', names: ['127.0.0.1'], usages: ['server'] });
  await t.rejects(post('/', sibling.cert), /unknown authority/);
});
