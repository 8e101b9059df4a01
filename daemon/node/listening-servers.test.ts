import { once } from 'node:events';
import { createServer } from 'node:net';
import t from 'tap';
import { whileServerListens } from './listening-servers.ts';

t.test('the wait lasts while a server listens, but not for ever', async (t) => {
  const server = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const servers = [`https://127.0.0.1:${server.address().port}`];
  const { signal } = new AbortController();
  await whileServerListens(servers, signal, { intervalMs: 1, timeoutMs: 5 });
  let hasEnded = false;
  const waiting = whileServerListens(servers, signal, { intervalMs: 1, timeoutMs: Infinity }).then(() => {
    hasEnded = true;
  });
  for (let count = 0; count < 3; count++) await once(server, 'connection');
  t.notOk(hasEnded);
  server.close();
  await waiting;
});
