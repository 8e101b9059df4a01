import t from 'tap';
import { createLogger } from '../../lib/logger.ts';
import { MemoryStore } from '../../store/memory-store.ts';
import { Notifier } from './notifier.ts';
import { problem, workload } from './testing/problems.ts';
import { startService } from './testing/services.ts';

const web = workload('shop', 'web');
const quorum = problem('quorum', { rule: 'store' });

/** Three servers, of which the first leads. */
async function startServers(t) {
  const state = { time: 0, leader: 1n, hasQuorum: true, isComplete: true, problems: [], running: [1n, 2n, 3n] };
  const [receiver, monitor] = await Promise.all([0, 1].map(() => startService('json', () => state.time)));
  monitor.intercept = () => ({ code: 200 });
  const memory = new MemoryStore();
  const store = {
    range: (request) => (state.hasQuorum ? memory.range(request) : Promise.reject(new Error('no leader'))),
    put: (request) => memory.put(request),
  };
  const observe = async () => ({
    problems: state.problems,
    isComplete: state.isComplete,
    mayHide: () => !state.isComplete,
    facts: { answers: new Map(state.running.map((memberId) => [memberId, { store: { memberId, leaderId: 0n } }])) },
  });

  const root = t.testdir({ 1: {}, 2: {}, 3: {} });
  const notifiers = new Map();
  const restart = async (memberId) => {
    await notifiers.get(memberId)?.stop();
    const notifier = new Notifier({
      config: {
        dataDir: `${root}/${memberId}`,
        notifyUrl: receiver.url,
        notifyFormat: 'json',
        heartbeatUrl: monitor.url,
      },
      running: { store, memberId, clusterId: 0xc1n },
      isLeader: () => state.leader === memberId,
      clusterName: () => 'home',
      observe,
      clock: { now: () => state.time, elapsed: () => state.time },
      logger: createLogger('test', 'silent'),
    });
    notifiers.set(memberId, notifier);
  };
  for (const memberId of state.running) await restart(memberId);
  t.teardown(async () => {
    for (const part of [...notifiers.values(), receiver, monitor]) await part.stop();
  });

  /** Returns the titles that have arrived meanwhile. */
  async function lasts(seconds, problems) {
    state.problems = problems;
    for (const end = state.time + seconds * 1000; state.time < end; state.time += 28_000)
      for (const memberId of state.running)
        await notifiers
          .get(memberId)
          .poll()
          .catch((error) => t.match(error, { message: /answered 400/ }));
    return receiver.shown.splice(0).map(({ text }) => text.split('\n')[0]);
  }
  async function heartbeats() {
    for (const memberId of state.running) await notifiers.get(memberId).beat();
    return monitor.requests.splice(0).length;
  }
  return { state, receiver, restart, lasts, heartbeats };
}

t.test('an outage is one message and one all-clear, whoever leads or restarts', async (t) => {
  const { state, restart, lasts } = await startServers(t);
  t.strictSame([...(await lasts(60, [web])), ...(await lasts(60, []))], [], 'a short one is none');
  t.strictSame(await lasts(180, [web]), ['home: shop/web']);
  await restart(1n);
  t.strictSame(await lasts(180, [web]), []);

  state.leader = 2n;
  t.strictSame(await lasts(180, []), ['home: Over: shop/web']);
  state.leader = 1n;
  t.strictSame(await lasts(180, []), [], 'the former leader reads the ledger anew');
});

t.test('the first remaining server reports a lost quorum, and its end after a restart', async (t) => {
  const { state, restart, lasts } = await startServers(t);
  await lasts(180, [web]);
  Object.assign(state, { hasQuorum: false, leader: 0n, running: [2n, 3n] });
  t.strictSame(await lasts(180, [quorum, workload('blog', 'web')]), ['home: quorum']);

  await restart(2n);
  Object.assign(state, { hasQuorum: true, leader: 3n });
  t.strictSame(await lasts(180, [web]), ['home: Over: quorum']);
});

t.test("a refused all-clear of the quorum holds up none of the cluster's news", async (t) => {
  const { state, receiver, lasts } = await startServers(t);
  state.hasQuorum = false;
  await lasts(180, [quorum]);
  state.hasQuorum = true;
  receiver.intercept = ({ body }, pass) => (body.includes('quorum') ? { code: 400 } : pass());
  t.strictSame(await lasts(180, [web]), ['home: shop/web']);
});

t.test('the leader sends the heartbeat, while it can see and send problems', async (t) => {
  const { state, receiver, lasts, heartbeats } = await startServers(t);
  await lasts(180, []);
  t.equal(await heartbeats(), 1);

  state.isComplete = false;
  await lasts(180, []);
  t.equal(await heartbeats(), 0);
  state.isComplete = true;
  await lasts(28, []);
  t.equal(await heartbeats(), 1);

  receiver.intercept = () => ({ code: 400 });
  await lasts(300, [web]);
  t.equal(await heartbeats(), 0);
});
