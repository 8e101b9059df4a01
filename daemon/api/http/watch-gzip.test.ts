import { createGunzip } from 'node:zlib';
import t from 'tap';
import { request } from 'undici';
import { until } from '../../lib/testing/eventually.ts';
import { serveApi } from '../testing/serve-api.ts';

const { server, http } = await serveApi(t);
const path = '/api/v1/namespaces/default/configmaps';
const watchList = 'sendInitialEvents=true&resourceVersionMatch=NotOlderThan&allowWatchBookmarks=true';
const large = { text: 'x'.repeat(200_000) };
await http.create(path, { metadata: { name: 'before' }, data: large });

const watch = (query: string, encoding = 'gzip') =>
  request(`${server.api.url}${path}?watch=true&${query}`, {
    dispatcher: http.agent,
    headers: { 'accept-encoding': encoding },
  });

t.test('a watch list is compressed, and each change arrives while it is open', async (t) => {
  const { headers, body } = await watch(watchList);
  t.equal(headers['content-encoding'], 'gzip');
  let [received, text] = [0, ''];
  body.on('data', (chunk: Buffer) => (received += chunk.length));
  body.pipe(createGunzip()).on('data', (chunk) => (text += chunk));
  t.teardown(() => body.on('error', () => undefined).destroy());

  await until(() => text.includes('initial-events-end'));
  t.ok(received < 10_000, `${received} bytes for ${text.length}`);
  await http.create(path, { metadata: { name: 'after' }, data: large });
  await until(() => text.split('\n').length === 4);
  t.match(JSON.parse(text.split('\n')[2]!), { type: 'ADDED', object: { metadata: { name: 'after' }, data: large } });
});

t.test('the stream ends with a valid checksum', async (t) => {
  const { body } = await watch(`${watchList}&timeoutSeconds=1`);
  t.match((await body.pipe(createGunzip()).toArray()).join(''), 'initial-events-end');
});

t.test('other watches and other clients get plain text', async (t) => {
  for (const { headers, body } of [await watch(''), await watch(watchList, 'identity')]) {
    t.equal(headers['content-encoding'], undefined);
    body.on('error', () => undefined).destroy();
  }
});
