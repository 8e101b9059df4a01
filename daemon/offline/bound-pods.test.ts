import { once } from 'node:events';
import { createServer, type Socket } from 'node:net';
import t, { type Test } from 'tap';
import { apiError } from '../apimachinery/api-error.ts';
import { pod } from '../apimachinery/testing/objects.ts';
import { createLogger } from '../lib/logger.ts';
import { listenOnLoopback } from '../lib/testing/listen.ts';
import { askForBoundPods } from './bound-pods.ts';

const common = { signal: new AbortController().signal, logger: createLogger('test', 'silent'), intervalMs: 1 };
const withoutQuorum = () => Promise.reject(apiError('ServiceUnavailable', 'no leader'));

async function listen(
  t: Test,
  answer = (socket: Socket): unknown =>
    socket
      .on('error', () => {})
      .resume()
      .end('no TLS'),
) {
  const server = createServer(answer);
  const port = await listenOnLoopback(server);
  t.teardown(() => void server.close());
  return { server, url: `https://127.0.0.1:${port}` };
}

t.test('the wait lasts while a server listens, but not for ever', async (t) => {
  const { server, url } = await listen(t);
  const options = { ...common, servers: [url], listPods: withoutQuorum };
  t.equal(await askForBoundPods({ ...options, patienceMs: 5 }), undefined);
  let hasEnded = false;
  const waiting = askForBoundPods({ ...options, patienceMs: Infinity }).then(() => {
    hasEnded = true;
  });
  for (let count = 0; count < 3; count++) await once(server, 'connection');
  t.notOk(hasEnded);
  server.close();
  await waiting;
});

t.test('a port that is open only for the control API is not waited for', async (t) => {
  const { url } = await listen(t, (socket) => socket.on('data', () => socket.resetAndDestroy()));
  t.equal(await askForBoundPods({ ...common, servers: [url], listPods: t.fail, patienceMs: Infinity }), undefined);
});

t.test('one answer among the servers decides, and a refusal allows no pod', async (t) => {
  const servers = [(await listen(t)).url, (await listen(t)).url];
  const options = { ...common, servers, patienceMs: 0 };
  const bound = [pod('a', {}, { uid: 'a' }), pod('b', {}, { uid: 'b', deletionTimestamp: '2026-01-01T00:00:00Z' })];
  const listPods = async (server: string) => (server === servers[0] ? withoutQuorum() : bound);
  t.strictSame(await askForBoundPods({ ...options, listPods }), new Set(['a']));

  const refuse = () => Promise.reject(apiError('Forbidden', 'the node was removed'));
  t.strictSame(await askForBoundPods({ ...options, listPods: refuse }), new Set());
});
