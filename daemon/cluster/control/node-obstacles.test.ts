import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import t from 'tap';
import { node } from '../../apimachinery/testing/objects.ts';
import { nodes } from '../../apimachinery/types/resources.ts';
import { FakeClient } from '../../client/testing/fake-client.ts';
import { obstaclesToLeaving } from './node-obstacles.ts';

t.test('a server stays while the quorum needs it', async (t) => {
  const listener = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1');
  await once(listener, 'listening');
  t.teardown(() => listener.close());
  const { port } = listener.address() as AddressInfo;
  const server = (name: string, isRunning = true) => ({
    name,
    isLearner: false,
    // Nothing listens at the second loopback address.
    peerUrls: [`https://127.0.0.${isRunning ? 1 : 2}:${port}`],
  });
  const client = new FakeClient();
  client.seed(nodes, { ...node('silent'), status: { conditions: [{ type: 'Ready', status: 'Unknown' }] } });
  const ask = async (name: string, ...members) => (await obstaclesToLeaving(client, members, name)).join();
  const [a, b, c, stopped] = [server('a'), server('b'), server('c'), server('stopped', false)];

  t.equal(await ask('a', a, b, c), '');
  t.match(await ask('a', a, b, stopped), /lose its quorum without a, because these servers are down: stopped$/);
  t.match(await ask('a', a, b, server('silent')), /are down: silent$/);
  t.equal(await ask('stopped', a, b, stopped), '', 'the server that is down may go');
  t.equal(await ask('agent', a, b, stopped), '');
  t.equal(await ask('a', a, b, c, server('d'), stopped), '', 'three of five are left');
  t.equal(await ask('a', a, stopped), '', 'two servers never keep a quorum without one');
});
