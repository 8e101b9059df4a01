import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import t from 'tap';
import { createLogger } from '../lib/logger.ts';
import { type Answer, askHealth, PeerHealth } from './peer-health.ts';

const logger = createLogger('test', 'silent');

const unheard = (rounds: number): Answer[] => Array(rounds).fill('unheard');

/** A node `n` whose answers the test gives, one for each round, a quarter of a second apart. */
function watched(t: { teardown(handler: () => void): unknown }) {
  let now = 0;
  let answer: Answer = 'healthy';
  const changes: boolean[] = [];
  const health = new PeerHealth({
    port: 0,
    ask: async () => answer,
    now: () => now,
    onChange: () => changes.push(health.isSilent('n')),
    logger,
  });
  t.teardown(() => health.stop());
  health.follow(new Map([['n', '192.0.2.1']]));
  const hears = async (...answers: Answer[]): Promise<boolean> => {
    for (const next of answers) {
      answer = next;
      now += 250;
      await health.round();
    }
    return health.isSilent('n');
  };
  return { health, hears, changes };
}

t.test('four questions in a row unheard: the node is silent', async (t) => {
  const { health, hears, changes } = watched(t);
  t.equal(await hears('healthy', ...unheard(3), 'alive', ...unheard(3)), false);
  t.same([...health.silentNodes()], []);
  t.equal(await hears('unheard'), true);
  t.same([...health.silentNodes()], ['n']);
  t.same(changes, [true]);
});

t.test('a node whose daemon alone is gone is not silent', async (t) => {
  t.equal(await watched(t).hears('healthy', ...Array<Answer>(20).fill('alive')), false);
});

t.test('a node that has never answered is not judged: a firewall may be in the way', async (t) => {
  t.equal(await watched(t).hears(...unheard(20)), false);
});

t.test('a silent node is back once it has been healthy for three seconds on end', async (t) => {
  const { hears, changes } = watched(t);
  await hears('healthy', ...unheard(4));
  t.equal(await hears('alive', 'alive', 'healthy', 'healthy', 'healthy', 'alive'), true);
  t.equal(await hears(...Array<Answer>(12).fill('healthy')), true);
  t.equal(await hears('healthy'), false);
  t.same(changes, [true, false]);
});

t.test('a node that is no longer followed is forgotten', async (t) => {
  const { health, hears } = watched(t);
  t.equal(await hears('healthy', ...unheard(4)), true);
  health.follow(new Map());
  t.equal(health.isSilent('n'), false);
});

t.test('what a host answers', async (t) => {
  // The server is in this process, and as slow as the machine.
  const { setTimeout } = globalThis;
  t.capture(globalThis, 'setTimeout', (run: () => void) => setTimeout(run, 60_000));
  let status = 200;
  const server = createServer((_request, response) => {
    response.writeHead(status);
    response.end();
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const { port } = server.address() as AddressInfo;
  t.equal(await askHealth('127.0.0.1', port), 'healthy');
  status = 503;
  t.equal(await askHealth('127.0.0.1', port), 'alive');
  await new Promise((resolve) => server.close(resolve));
  t.equal(await askHealth('127.0.0.1', port), 'alive', 'its kernel refuses');
});
