import { setImmediate as turn } from 'node:timers/promises';
import t from 'tap';
import { leases } from '../apimachinery/types/resources.ts';
import { FakeClient } from '../client/testing/fake-client.ts';
import { createLogger } from '../lib/logger.ts';
import { ManualClock } from '../lib/testing/manual-clock.ts';
import { LeaseElection } from './lease-election.ts';

const key = { namespace: 'kube-system', name: 'kube-controller-manager' };

function setUp() {
  const [api, clock] = [new FakeClient(), new ManualClock()];
  const all = [];
  const leaders = () => all.filter(({ election }) => election.isLeader).map(({ name }) => name);
  const pass = async (seconds: number) => {
    for (let step = 0; step <= seconds * 4; step++) {
      for (let i = 0; i < 10; i++) await turn();
      if (leaders().length > 1) throw new Error(`${leaders()} lead at once`);
      if (step < seconds * 4) clock.advance(250);
    }
  };
  const start = async (name: string) => {
    const election = new LeaseElection(name, createLogger('test', 'silent'), clock);
    const candidate = { name, election, hangs: false, fails: false, running: undefined };
    const client = new Proxy(api, {
      get(target, method) {
        if (candidate.fails) return () => Promise.reject(new Error('etcd is unreachable'));
        return candidate.hangs ? () => new Promise(() => {}) : target[method].bind?.(target);
      },
    });
    candidate.running = election.run(client);
    all.push(candidate);
    await pass(0);
    return candidate;
  };
  return { api, all, leaders, pass, start };
}

t.test('a leader whose requests hang steps down before another takes over, with a higher term', async (t) => {
  const { leaders, pass, start } = setUp();
  const [a, b] = [await start('a'), await start('b')];
  await pass(40);
  t.same(leaders(), ['a']);
  a.hangs = true;
  await pass(11);
  t.same(leaders(), []);
  await pass(7);
  t.same(leaders(), ['b']);
  t.ok(b.election.term > a.election.term);
});

t.test('a leader that stops releases the Lease, but only after its controllers have stopped', async (t) => {
  const { leaders, pass, start } = setUp();
  const a = await start('a');
  await start('b');
  const release = a.election.hold();
  const stopped = a.running.stop();
  await pass(5);
  t.same(leaders(), []);
  release();
  await stopped;
  await pass(1);
  t.same(leaders(), ['b']);
});

t.test('the Lease goes to the chosen successor, or to anyone if that is down', async (t) => {
  const { api, leaders, pass, start } = setUp();
  for (const name of ['a', 'b', 'c']) await start(name);
  const choose = (name: string) =>
    api.patch(leases, key, { metadata: { annotations: { 'balsa.local/next-leader': name } } }, { type: 'merge' });
  await choose('c');
  await pass(4);
  t.same(leaders(), ['c']);
  await choose('gone');
  await pass(10);
  t.equal(leaders().length, 1);
});

t.test('a server takes over from the holder of the Lease, even if it has not seen that one lead yet', async (t) => {
  const { leaders, pass, start } = setUp();
  const [a, b] = [await start('a'), await start('b')];
  a.fails = true;
  await pass(20);
  a.fails = false;
  t.same([leaders(), a.election.leaderName], [['b'], 'a']);
  await Promise.all([a.election.takeOverFrom('b'), pass(4)]);
  t.same(leaders(), ['a']);

  await Promise.all([b.election.takeOverFrom('c'), pass(4)]);
  t.same(leaders(), ['a'], 'not from a server that does not lead');
});

t.test('deleting the Lease makes no second leader, and one that is given to another is lost', async (t) => {
  const { api, leaders, pass, start } = setUp();
  await start('a');
  await start('b');
  await api.delete(leases, key);
  await pass(20);
  t.same(leaders(), ['a']);
  await api.patch(leases, key, { spec: { holderIdentity: 'somebody' } }, { type: 'merge' });
  await pass(2);
  t.same(leaders(), []);
});

t.test('a server that was killed does not wait for its own Lease', async (t) => {
  const { all, leaders, start } = setUp();
  (await start('a')).hangs = true;
  all.pop();
  await start('a');
  t.same(leaders(), ['a']);
});
