import { once } from 'node:events';
import { createServer as createHttp1Server, request } from 'node:http';
import { connect, createServer as createHttp2Server } from 'node:http2';
import type { AddressInfo, Server } from 'node:net';
import t, { type Test } from 'tap';
import { clientWentAway, type Exchange, Http1Exchange, Http2Exchange } from './exchange.ts';

// A request may wait for its turn. If its client leaves meanwhile, a handler that went on waiting would keep its seat for ever.

async function urlOf(t: Test, server: Server): Promise<string> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.teardown(() => server.close());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

async function checkLeft(t: Test, exchange: Exchange, leave: () => void): Promise<void> {
  const closed = () => new Promise<void>((resolve) => exchange.onClose(resolve));
  await Promise.all([closed(), leave()]);
  await new Promise(setImmediate);
  await t.resolves(closed(), 'is told to who asks later');
  await t.rejects(exchange.readBody(100), { message: clientWentAway });
}

t.test('a client that has left, over HTTP/1.1', async (t) => {
  const server = createHttp1Server();
  const sent = request(await urlOf(t, server), { method: 'POST' });
  sent.write('{');
  const [received, response] = await once(server, 'request');
  await Promise.all([once(sent, 'error'), checkLeft(t, new Http1Exchange(received, response), () => sent.destroy())]);
});

t.test('a client that has left, over HTTP/2', async (t) => {
  const server = createHttp2Server();
  const session = connect(await urlOf(t, server));
  session.request({ ':method': 'POST' }).write('{');
  const [stream, headers] = await once(server, 'stream');
  await checkLeft(t, new Http2Exchange(stream, headers, stream.session.socket), () => session.destroy());
});
