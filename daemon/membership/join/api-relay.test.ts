import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';
import t from 'tap';
import { createLogger } from '../../lib/logger.ts';
import { until } from '../../lib/testing/eventually.ts';
import { listenOnLoopback } from '../../lib/testing/listen.ts';
import { ManualClock } from '../../lib/testing/manual-clock.ts';
import { startApiRelay } from './api-relay.ts';
import { ServerChoice } from './server-choice.ts';

const logger = createLogger('test', 'silent');

/** Two servers that say their URL, and one at which nobody listens. */
async function setUp(t) {
  const servers: string[] = [];
  for (const _ of [0, 1]) {
    const listener = createServer((socket) => socket.on('error', () => {}).write(url));
    const url = `https://127.0.0.1:${await listenOnLoopback(listener.unref())}`;
    servers.push(url);
  }
  const clock = new ManualClock();
  const choice = new ServerChoice({ nodeName: 'n', servers: [...servers, 'https://127.0.0.1:1'], clock, logger });
  const hung = new Set<string>();
  const tell = (server: string, isReady: boolean) =>
    choice.learn(server, { status: { isReady }, ping: (answered) => hung.has(server) || answered() });
  for (const server of servers) tell(server, true);
  choice.learn('https://127.0.0.1:1', undefined);
  const relay = await startApiRelay({ port: 0, choice, logger });
  t.teardown(() => relay.stop());
  const open = async (): Promise<{ socket: Socket; server: string }> => {
    const socket = connect({ host: '127.0.0.1', port: relay.port });
    socket.on('error', () => socket.destroy());
    return { socket, server: String(await once(socket, 'data')) };
  };
  const used = choice.current;
  return { used, other: servers.find((server) => server !== used), clock, hung, tell, open };
}

t.test('connections go to the server that the node uses, and end when that is not ready', async (t) => {
  const { used, other, clock, tell, open } = await setUp(t);
  const first = await open();
  t.equal(first.server, used);
  tell(used, false);
  await once(first.socket, 'close');
  const second = await open();
  t.equal(second.server, other);

  tell(other, false);
  t.ok([used, other].includes((await open()).server), 'a server that says it is not ready may have become so');
  t.notOk(second.socket.destroyed, 'while no other is ready, connections stay');
  tell(used, true);
  await until(() => clock.advance(500) ?? second.socket.destroyed);
});

t.test('a server that hangs loses its connections, and gets no new ones', async (t) => {
  const { used, other, clock, hung, open } = await setUp(t);
  const { socket } = await open();
  hung.add(used);
  const opening = open();
  await until(() => clock.advance(100) ?? socket.destroyed);
  t.equal((await opening).server, other);
});
