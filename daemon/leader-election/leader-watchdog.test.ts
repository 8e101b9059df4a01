import { setImmediate as nextTick } from 'node:timers/promises';
import t from 'tap';
import { createLogger } from '../lib/logger.ts';
import { ManualClock } from '../lib/testing/manual-clock.ts';
import { LeaderWatchdog } from './leader-watchdog.ts';

/** This server is member 2. */
function leading(states: Record<string, string>, others: Record<number, 'alive' | 'dead' | 'learner'> = {}) {
  const clock = new ManualClock(0);
  const log: string[] = [];
  const members = Object.entries({ ...others, 2: 'alive' }).map(([id, is]) => ({
    id: BigInt(id),
    isLearner: is === 'learner',
  }));
  const watchdog = new LeaderWatchdog({
    components: () => Object.entries(states).map(([name, state]) => ({ name, state, message: 'boom' })),
    store: { members: async () => members },
    memberId: 2n,
    async moveLeader(id) {
      log.push(`to ${id}`);
      if (others[Number(id)] === 'dead') throw new Error('timeout');
      watchdog.stop();
    },
    restart: () => log.push(`restart at ${clock.now() / 1000}`),
    clock,
    logger: createLogger('test', 'silent'),
  });
  watchdog.start();
  const pass = async (seconds: number) => {
    for (let passed = 0; passed < seconds; passed += 5) {
      clock.advance(5000);
      await nextTick();
    }
  };
  return { watchdog, clock, log, pass };
}

t.test('a leader without its scheduler says so, then hands over to the next voter that is alive', async (t) => {
  const { watchdog, clock, log, pass } = leading(
    { scheduler: 'starting', controllers: 'failed' },
    { 1: 'alive', 3: 'dead', 4: 'learner' },
  );
  await pass(15);
  t.equal(watchdog.problem(), undefined);
  await pass(5);
  t.equal(
    watchdog.essentialProblem(),
    'this server leads, but these do not run: scheduler (starting), controllers (boom)',
  );
  await pass(40);
  t.same(log, ['to 3', 'to 1']);
  t.same([watchdog.problem(), clock.pending], [undefined, 0]);
  watchdog.start();
  await pass(115);
  t.equal(log.length, 2, 'it keeps the lead twice as long the next time');
});

t.test('an only server restarts its components, ever less often until they run', async (t) => {
  const states = { 'load-balancer': 'stopping' };
  const { watchdog, log, pass } = leading(states);
  await pass(420);
  t.ok(watchdog.essentialProblem());
  states['load-balancer'] = 'running';
  await pass(5);
  t.equal(watchdog.problem(), undefined);
  states['load-balancer'] = 'stopping';
  await pass(60);
  t.same(
    log,
    [60, 180, 420, 485].map((seconds) => `restart at ${seconds}`),
  );
});

t.test('a lesser component that cannot start is only reported', async (t) => {
  const { watchdog, log, pass } = leading({ scheduler: 'unhealthy', 'ingress-status': 'starting' }, { 1: 'alive' });
  await pass(300);
  t.match(watchdog.problem(), /run: ingress-status \(starting\)$/);
  t.same([watchdog.essentialProblem(), log], [undefined, []]);
});
