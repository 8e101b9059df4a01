import { EventEmitter, once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { createServer, get } from 'node:https';
import { type AddressInfo, connect, type Socket } from 'node:net';
import t from 'tap';
import { createLogger } from '../../lib/logger.ts';
import { createCa, issue } from '../../transport/tls/certificate.ts';
import { startApiRelay } from './api-relay.ts';

t.test('connections go to servers that are ready, and end when theirs is not any more', async (t) => {
  const now = new Date();
  const authority = await createCa('kubernetes', now);
  const leaf = { commonName: 'x', names: ['127.0.0.1'], usages: ['server', 'client'] as const, days: 1 };
  const pair = await issue(authority, leaf, now);
  const ready = [true, true];
  const refusals = new EventEmitter();
  const listeners = [0, 1].map((index) =>
    createServer(pair, (_, response) => {
      response.writeHead(ready[index] ? 200 : 500).end();
      if (!ready[index]) refusals.emit(String(index));
    }),
  );
  for (const listener of listeners) {
    listener.listen(0, '127.0.0.1');
    await once(listener, 'listening');
  }
  t.teardown(() => {
    for (const listener of listeners) {
      listener.closeAllConnections();
      listener.close();
    }
  });
  const servers = listeners.map((listener) => `https://127.0.0.1:${(listener.address() as AddressInfo).port}`);
  // Nobody listens at the third: it is passed over.
  const relay = await startApiRelay({
    port: 0,
    servers: [...servers, 'https://127.0.0.1:1'],
    tls: { ca: authority.cert, ...pair },
    logger: createLogger('test', 'silent'),
  });
  t.teardown(() => relay.stop());

  const open = async (): Promise<Socket> => {
    const socket = connect({ host: '127.0.0.1', port: relay.port });
    socket.on('error', () => socket.destroy());
    await once(socket, 'connect');
    return socket;
  };
  const held = await Promise.all(Array.from({ length: 40 }, open));
  const closed = held.map((socket) => new Promise((resolve) => socket.once('close', resolve)));
  ready[0] = false;
  // Which of them went to the first server is left to chance; that all of them did not is as good as certain.
  await Promise.race(closed);
  ready[1] = false;
  // Asked more often than it may miss, and no other is ready: who is connected to it stays.
  for (let times = 0; times < 4; times++) await once(refusals, '1');
  t.ok(held.some((socket) => !socket.destroyed));
  ready[0] = true;
  await Promise.all(closed);
  ready[0] = false;
  for (let times = 0; times < 3; times++) await once(refusals, '0');

  // Nothing better is to be had: a server that says it is not ready may have become so.
  const asked = get(`https://127.0.0.1:${relay.port}/`, { ca: authority.cert });
  const [response] = (await once(asked, 'response')) as [IncomingMessage];
  t.equal(response.resume().statusCode, 500);
});
