import { mkdirSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import t from 'tap';
import { listenOnLoopback } from '../../lib/testing/listen.ts';
import { HttpError } from './http-error.ts';
import { sendSystemLog } from './system-logs.ts';

t.test('the log files of a node, and nothing beside them', async (t) => {
  const root = t.testdir({ secret: 'x' });
  const logs = join(root, 'log');
  mkdirSync(join(logs, 'apt'), { recursive: true });
  writeFileSync(join(logs, 'syslog'), 'one\ntwo\n');
  writeFileSync(join(logs, 'a&b'), '');
  writeFileSync(join(logs, 'apt', 'old.gz'), Buffer.from([0x1f, 0x8b, 0]));
  const server = createServer((request, response) => {
    sendSystemLog(logs, new URL(request.url ?? '/', 'http://node'), response).catch((error: unknown) => {
      response.writeHead(error instanceof HttpError ? error.code : 500).end();
    });
  });
  const port = await listenOnLoopback(server);
  t.teardown(() => server.close().closeAllConnections());
  const get = async (path: string) => {
    const url = `http://127.0.0.1:${port}${path}`;
    const response = await fetch(url, { redirect: 'manual' });
    const { status, headers } = response;
    return [status, headers.get('location') ?? headers.get('content-type'), await response.text()];
  };
  const [, , list] = await get('/logs/');
  t.match(list, '<pre>\n<a href="a&b">a&amp;b</a>\n<a href="apt/">apt/</a>\n<a href="syslog">syslog</a>\n</pre>\n');
  t.same(await get('/logs/syslog'), [200, 'text/plain; charset=utf-8', 'one\ntwo\n']);
  t.same(await get('/logs/a%26b'), [200, 'text/plain; charset=utf-8', '']);
  t.match(await get('/logs/apt/old.gz'), [200, 'application/octet-stream', String]);
  t.same(await get('/logs/apt'), [301, 'apt/', '']);
  t.same(await get('/logs/syslog/'), [301, '../syslog', '']);
  for (const path of ['/logs', '/logs/none', '/logs/%2e%2e%2fsecret', '/logs/..%2fsecret']) {
    t.equal((await get(path))[0], 404, path);
  }
});
