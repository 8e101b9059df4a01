import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import t from 'tap';
import { listenOnLoopback } from '../lib/testing/listen.ts';
import { nextTurn } from '../lib/time-slices.ts';
import { loadNetlink } from '../netlink/netlink.ts';
import { acceptsPerTurn, addAcceptors, enableAcceptors } from './acceptors.ts';

t.test('connections that wait are accepted several in a turn', async (t) => {
  enableAcceptors(loadNetlink().duplicateDescriptor);
  let accepted = 0;
  const server = createServer((socket) => {
    accepted++;
    socket.end();
  });
  const port = await listenOnLoopback(server);
  const all = [server, ...addAcceptors(server, {}, 511)];
  t.teardown(() => Promise.all(all.map((each) => once(each.close(), 'close'))));
  const count = 4 * acceptsPerTurn;
  for (let i = 0; i < count; i++) connect(port, '127.0.0.1');
  const totals = new Set<number>();
  for (; accepted < count; await nextTurn()) totals.add(accepted);
  t.ok(totals.size < count / 2, `${totals.size} turns`);
});

t.test('a server whose descriptor is unknown accepts alone', async (t) => {
  enableAcceptors(() => t.fail('no descriptor is duplicated'));
  for (const server of [createServer(), { _handle: {} }, { _handle: { fd: -1 } }])
    t.same(addAcceptors(server, {}, 511), []);
});
