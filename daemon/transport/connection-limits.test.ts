import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { TLSSocket } from 'node:tls';
import t, { type Test } from 'tap';
import { ManualClock } from '../lib/testing/manual-clock.ts';
import { clientAddressOf, setForwardedClient } from './client-address.ts';
import { connectionLimits, UnauthenticatedConnections } from './connection-limits.ts';

const limits = { ...connectionLimits, maxLasting: 2, maxInBurst: 5, maxBufferedBytes: 100 };

async function limitedPort(t: Test) {
  const clock = new ManualClock();
  const connections = new UnauthenticatedConnections(limits, clock);
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  t.teardown(() => void server.close());

  /** Returns the server's end of a new connection. */
  const accept = async (localAddress = '127.0.0.1'): Promise<Socket> => {
    const { port } = server.address() as AddressInfo;
    const client = connect({ host: '127.0.0.1', port, localAddress }).on('error', () => {});
    const [socket] = (await once(server, 'connection')) as [Socket];
    t.teardown(() => void [socket.destroy(), client.destroy()]);
    connections.admit(socket);
    return socket;
  };
  return { clock, connections, accept };
}

const areOpen = (...sockets: Socket[]): boolean[] => sockets.map((socket) => !socket.destroyed);

t.test('a connection ends at its deadline, unless it makes requests or authenticates', async (t) => {
  const { clock, connections, accept } = await limitedPort(t);
  const [stalled, healthCheck, node] = [await accept(), await accept(), await accept()];
  connections.onRequest(healthCheck);
  connections.release(new TLSSocket(node, { isServer: true }));

  clock.advance(limits.firstRequestMs);
  t.same(areOpen(stalled, healthCheck, node), [false, true, true]);
  clock.advance(limits.nextRequestMs);
  t.same(areOpen(healthCheck, node), [false, true]);
  t.same([connections.size, clock.pending], [0, 0]);
});

t.test('a burst may exceed the lasting limit for a while', async (t) => {
  const { clock, accept } = await limitedPort(t);
  const burst = [await accept(), await accept(), await accept(), await accept()];
  clock.advance(limits.burstMs - 1);
  t.same(areOpen(...burst), [true, true, true, true]);
  clock.advance(1);
  t.same(areOpen(...burst), [false, false, true, true]);
});

t.test('a flood displaces its own connections', async (t) => {
  const { connections, accept } = await limitedPort(t);
  const [otherAddress, inHandshake, firstOfFlood] = [await accept('127.0.0.2'), await accept(), await accept()];
  inHandshake.write('ServerHello');
  for (let count = 0; count < 20; count++) await accept();

  t.same(areOpen(otherAddress, inHandshake, firstOfFlood, await accept()), [true, true, false, true]);
  t.equal(connections.size, limits.maxInBurst);
});

t.test('beyond the limit in bytes, the connection that holds most now is closed', async (t) => {
  const { connections, accept } = await limitedPort(t);
  const [answered, large, small] = [await accept(), await accept(), await accept()];
  let unanswered = 90;
  connections.onBuffered(answered, () => unanswered);
  unanswered = 0;
  connections.onBuffered(large, () => 70);
  t.same(areOpen(answered, large), [true, true]);
  connections.onBuffered(small, () => 40);
  t.same(areOpen(answered, large, small), [true, false, true]);
});

t.test("a TLS socket has the address of a forwarded connection's client", async (t) => {
  const socket = await (await limitedPort(t)).accept('127.0.0.2');
  t.equal(clientAddressOf(socket), '127.0.0.2');
  setForwardedClient(socket, '::ffff:192.0.2.1');
  t.equal(clientAddressOf(new TLSSocket(socket, { isServer: true })), '192.0.2.1');
});
