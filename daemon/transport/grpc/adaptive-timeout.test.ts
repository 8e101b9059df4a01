import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';
import t from 'tap';
import { AdaptiveTimeout, unlessAnswered } from './adaptive-timeout.ts';

t.test('a side that answers soon is given up soon', async (t) => {
  const timeout = new AdaptiveTimeout();
  for (let i = 0; i < 100; i++) timeout.answered(1);
  t.equal(timeout.ms, 4000);
});

t.test('a slow side is waited for ever longer until it answers, and then as long as it takes', async (t) => {
  const timeout = new AdaptiveTimeout();
  const slowHandshake = 30_000;
  let tries = 0;
  while (timeout.ms < slowHandshake && tries < 100) {
    timeout.exhausted();
    tries++;
  }
  t.ok(tries < 5, 'a few tries are enough');
  timeout.answered(slowHandshake);
  t.ok(timeout.ms > slowHandshake);
  for (let i = 0; i < 300; i++) timeout.answered(1);
  t.equal(timeout.ms, 4000, 'it is forgotten in time');
  for (let i = 0; i < 100; i++) timeout.exhausted();
  t.ok(timeout.ms <= 120_000, 'there is a limit');
});

t.test('what has come while this process stood still is not late', async (t) => {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const address = server.address();
  if (address === null || typeof address === 'string') throw new Error('no address');
  const socket = connect(address.port, '127.0.0.1');
  const [[peer]] = (await Promise.all([once(server, 'connection'), once(socket, 'connect')])) as [[Socket], unknown];
  const inTime = await new Promise<boolean>((resolve) => {
    const arrived = unlessAnswered(20, () => resolve(false));
    socket.once('data', () => {
      arrived();
      resolve(true);
    });
    // The kernel has the answer from here on; nobody reads it.
    peer.write('here');
    for (const end = performance.now() + 60; performance.now() < end;);
  });
  t.ok(inTime);
  socket.destroy();
  peer.destroy();
  server.close();
});

t.test('what does not come is late', async (t) => {
  const alive = setInterval(() => {}, 1000); // The timer waited for does not keep the process.
  await new Promise<void>((resolve) => void unlessAnswered(5, resolve));
  clearInterval(alive);
  t.pass('told');
});
