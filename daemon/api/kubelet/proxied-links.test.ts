import { once } from 'node:events';
import { createServer, type IncomingMessage } from 'node:http';
import { Agent, request as requestWith } from 'node:https';
import { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { setTimeout as delay } from 'node:timers/promises';
import { gunzipSync, gzipSync } from 'node:zlib';
import t from 'tap';
import { request } from 'undici';
import { dialTcp } from '../../transport/dial.ts';
import { listenDuring } from '../testing/backends.ts';
import { serveApi } from '../testing/serve-api.ts';
import { proxiedUrl, withProxiedLinks } from './proxied-links.ts';

t.test('a URL of the server leads through the proxy, others stay', async (t) => {
  const prefix = '/api/v1/namespaces/default/pods/p/proxy';
  const place = { prefix, host: '10.0.0.1:80', askedHost: 'api:6443' };
  for (const [url, wanted] of [
    ['/a?b=/c#d', `${prefix}/a?b=/c#d`],
    ['http://10.0.0.1:80/a', `${prefix}/a`],
    ['https://api:6443/a', `https://api:6443${prefix}/a`],
    [`${prefix}/a`, `${prefix}/a`],
    ['a/b', 'a/b'],
    ['#a', '#a'],
    ['https://example.com/a', 'https://example.com/a'],
    ['//example.com/a', '//example.com/a'],
    ['mailto:a@example.com', 'mailto:a@example.com'],
  ] as const) {
    t.equal(proxiedUrl(url, place), wanted);
  }
});

t.test('a page that would fill the parser is passed on unchanged from there', async (t) => {
  const place = { prefix: '/p', host: '', askedHost: '' };
  const rewritten = (page: string): Promise<string> => {
    const chunks = page.match(/.{1,10000}/gs).map((chunk) => Buffer.from(chunk));
    const response = Object.assign(Readable.from(chunks, { objectMode: false }), {
      headers: { 'content-type': 'text/html' },
    });
    return text(withProxiedLinks(response as IncomingMessage, place));
  };
  const long = 'x'.repeat(600_000);
  const [link, proxied] = ['<a href="/a">', '<a href="/p/a">'];
  for (const [what, middle] of Object.entries({
    value: `<img alt="${long}">`,
    comment: `<!--${long}-->`,
    attributes: `<p ${Array.from({ length: 3000 }, (_, index) => `a${index}`).join(' ')}>`,
    nesting: '<svg>'.repeat(3000),
  }))
    t.ok((await rewritten(`${link}text${middle}${link}`)) === `${proxied}text${middle}${link}`, what);
  const script = `<script>${long}</script>`;
  t.ok((await rewritten(`${script}${link}`)) === `${script}${proxied}`, 'long text is not held');
});

t.test('a page shows itself through the proxy', async (t) => {
  const page =
    '<!doctype html>\n<a  href="/x?a=1&amp;b">one</a><IMG src=\'/y\'><p title="/z">/x</p><!-- <a href="/x"> -->';
  const web = createServer((request, response) => {
    const headers = { 'content-type': 'text/html; charset=utf-8', 'access-control-allow-origin': '*' };
    if (request.url === '/moved') response.writeHead(302, { location: '/new' }).end();
    else if (request.url === '/text') response.writeHead(200, { 'content-type': 'text/plain' }).end(page);
    else if (request.url === '/gzip') {
      response.writeHead(200, { ...headers, 'content-encoding': 'gzip' }).end(gzipSync(page));
    } else response.writeHead(200, headers).end(page);
  });
  const port = await listenDuring(t, web);
  const { server, http } = await serveApi(t, {
    settings: { dial: ({ port }, signal) => dialTcp({ host: '127.0.0.1', port }, signal) },
  });

  await http.post('/api/v1/nodes', {
    metadata: { name: 'n' },
    status: { addresses: [{ type: 'InternalIP', address: '192.0.2.7' }] },
  });
  const prefix = `/api/v1/nodes/n:${port}/proxy`;

  const wanted = `<!doctype html>\n<a href="${prefix}/x?a=1&amp;b">one</a><img src="${prefix}/y"><p title="/z">/x</p><!-- <a href="/x"> -->`;
  const shown = await http.get(`${prefix}/`);
  t.equal(shown.text, wanted);
  t.equal(shown.headers['access-control-allow-origin'], undefined);
  t.equal((await http.get(`${prefix}/text`)).text, page);
  t.equal((await http.get(`${prefix}/moved`)).headers['location'], `${prefix}/new`);
  const bare = await http.get(`${prefix}?q=1`);
  t.match([bare.code, bare.headers['location']], [301, `${prefix}/?q=1`]);
  const packed = await request(`${server.api.url}${prefix}/gzip`, { dispatcher: http.agent });
  t.equal(gunzipSync(await packed.body.bytes()).toString(), wanted);

  // A failure after the headers would cost the client its connection.
  const agent = new Agent({ keepAlive: true, ca: server.ca, ...server.admin });
  const asked = requestWith(`${server.api.url}${prefix}/gzip`, { agent, method: 'HEAD' }).end();
  const [{ socket }] = (await once(asked, 'response')) as [IncomingMessage];
  await delay(100);
  t.notOk(socket.destroyed, 'a page without its body');
  agent.destroy();
});
