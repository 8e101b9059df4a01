import { setTimeout as delay, setImmediate as nextTick } from 'node:timers/promises';
import * as fc from 'fast-check';
import t from 'tap';
import { createLogger } from '../logger.ts';
import { until } from '../testing/eventually.ts';
import { guarded } from '../uncaught-errors.ts';
import { failureOf } from './component.ts';
import { LastingFailure } from './health-checks.ts';
import { ComponentManager } from './manager.ts';

const logger = createLogger('test', 'silent');
const managerOf = (table, options = {}) =>
  new ComponentManager(table, { env: {}, logger, backoff: { initialMs: 1, maxMs: 4 }, ...options });

/** What the last start of each row was given. */
const loggers = new Map();
const throwWith = (logger, message = 'boom') =>
  guarded(logger, () => {
    throw new Error(message);
  })();
const throwIn = (name: string, message?: string) => throwWith(loggers.get(name), message);

/** Rows that write `+name` when they have started and `-name` when they have stopped. */
function recorder() {
  const log: string[] = [];
  const row = (name: string, more = {}, start = (_needs, _context): unknown => undefined) => ({
    ...more,
    async start(needs, context) {
      loggers.set(name, context.logger);
      await start(needs, context);
      log.push(`+${name}`);
      return { name, stop: () => void log.push(`-${name}`) };
    },
  });
  return { log, row };
}
const states = (manager) => Object.fromEntries(manager.status().map(({ name, state }) => [name, state]));
const aborted = (_, { signal }) => delay(60_000, undefined, { signal });

t.test('rows start in order with what they need, and stop in reverse', async (t) => {
  const { log, row } = recorder();
  let given: unknown;
  const manager = managerOf({
    a: row('a', {}, () => delay(5)),
    off: row('off', { enabled: () => false }),
    b: row('b'),
    c: row('c', { needs: ['a', 'off'] }, (needs) => {
      given = needs;
    }),
  });
  await manager.start();
  t.strictSame(given, { a: manager.get('a'), off: undefined });
  t.same(states(manager), { a: 'running', b: 'running', c: 'running' });
  await Promise.all([manager.stop(), manager.stop()]);
  t.same(log, ['+a', '+b', '+c', '-c', '-b', '-a']);
  t.throws(
    () => managerOf({ a: row('a', { needs: ['b'] }), b: row('b') }),
    /a needs b, which is not above it in the table/,
  );
});

t.test('only those that need a parallel row wait for it', async (t) => {
  const { log, row } = recorder();
  const manager = managerOf({
    slow: row('slow', { mode: 'parallel' }, () => until(() => log.includes('+b'))),
    b: row('b'),
    c: row('c', { needs: ['slow'] }),
  });
  await manager.start();
  t.same(log, ['+b', '+slow', '+c']);
});

t.test('a start that fails is rolled back, with its own first steps and the starts in flight', async (t) => {
  const { log, row } = recorder();
  const manager = managerOf({
    a: row('a'),
    waiting: row('waiting', { mode: 'parallel' }, aborted),
    slow: row('slow', { mode: 'parallel' }, () => until(() => log.includes('undone'))),
    bad: row('bad', {}, (_, { onStop }) => {
      onStop(() => log.push('undone'));
      onStop(() => Promise.reject(new Error('a stop that fails does not keep the others from running')));
      throw new Error('port taken');
    }),
    never: row('never'),
  });
  await t.rejects(manager.start(), /port taken/);
  t.same(log, ['+a', 'undone', '+slow', '-slow', '-a']);
});

t.test('a start that ignores its signal holds up no stop, and is undone when it ends', async (t) => {
  const { log, row } = recorder();
  const giveUp = new AbortController();
  const deaf = async () => {
    await nextTick();
    giveUp.abort(new Error('given up'));
    await until(() => log.includes('-a'));
  };
  const manager = managerOf({ a: row('a'), deaf: row('deaf', {}, deaf) }, { abortTimeoutMs: 1 });
  await t.rejects(manager.start(giveUp.signal), /given up/);
  await until(() => log.includes('-deaf'));
  t.same(log, ['+a', '-a', '+deaf', '-deaf']);
});

t.test('a component that throws restarts with those that need it, and no others', async (t) => {
  const { log, row } = recorder();
  const manager = managerOf({
    a: row('a', { ignores: (error) => error.message === 'harmless' }),
    inner: row('inner'),
    b: row('b', { needs: ['a'] }),
    c: row('c', { needs: ['b'] }),
  });
  await manager.start();
  t.teardown(() => manager.stop());
  log.length = 0;
  throwIn('a', 'harmless');
  const firstLife = loggers.get('a');
  t.equal(states(manager).a, 'running');
  throwIn('a');
  throwIn('a');
  t.same(states(manager), { a: 'unhealthy', inner: 'running', b: 'running', c: 'running' });
  await until(() => log.includes('+c'));
  t.same(log.splice(0), ['-c', '-b', '-a', '+a', '+b', '+c']);
  t.same(manager.status()[0], { name: 'a', state: 'running', restarts: 1, message: 'boom' });
  throwWith(firstLife);
  t.equal(states(manager).a, 'running', 'an earlier life cannot fail this one');
  throwIn('inner');
  await until(() => log.includes('+inner'));
  t.same(log, ['-inner', '+inner']);
});

t.test('a background row that cannot start is tried again alone, with growing delays', async (t) => {
  const { log, row } = recorder();
  const delays: number[] = [];
  const whileFailing: string[] = [];
  const spy = { child: () => spy, error: ({ delayMs }) => delays.push(delayMs), info() {}, debug() {} };
  const failing = () => {
    if (delays.length > 0) whileFailing.push(states(manager).bad);
    if (delays.length < 4) throw new Error('not yet');
  };
  const manager = managerOf(
    { good: row('good', { mode: 'background' }), bad: row('bad', { mode: 'background' }, failing), last: row('last') },
    { logger: spy },
  );
  await manager.start();
  await until(() => log.includes('+bad'));
  t.same(new Set(whileFailing), new Set(['failed']));
  t.same(delays, [1, 2, 4, 4]);
  t.same(log, ['+good', '+last', '+bad']);
});

t.test('a row that is disabled and enabled again at once starts again', async (t) => {
  const { log, row } = recorder();
  let leads = true;
  let reconcile = () => {};
  const leader = { mode: 'background', enabled: () => leads };
  const manager = managerOf({
    a: row('a', {}, (_, context) => ({ reconcile } = context)),
    fence: row('fence', leader),
    waiting: row('waiting', { ...leader, needs: ['fence'] }, aborted),
  });
  await manager.start();
  await until(() => states(manager).waiting === 'starting');
  for (leads of [false, true]) reconcile();
  await until(() => log.length === 4);
  t.same(log, ['+a', '+fence', '-fence', '+fence']);
  await manager.stop();
});

t.test('a stop that hangs shows, and is left behind only once its row is fenced', async (t) => {
  const { log, row } = recorder();
  const restart = {};
  const manager = managerOf(
    {
      fence: row('fence', {}, (_, context) => {
        restart.fence = context.restart;
      }),
      stuck: row('stuck', { needs: ['fence'], fencedBy: 'fence' }, (_, context) => {
        restart.stuck = context.restart;
        context.onStop(() => log.push('undone'));
        context.onStop(() => new Promise(() => {}));
      }),
    },
    { fencedTimeoutMs: 1 },
  );
  await manager.start();
  log.length = 0;
  restart.stuck();
  await delay(20);
  t.same(states(manager), { fence: 'running', stuck: 'stopping' });
  restart.fence();
  await until(() => states(manager).stuck === 'running');
  t.same(log, ['-stuck', 'undone', '-fence', '+fence', '+stuck']);
  await manager.stop();
});

t.test('at an exit, a row that hangs is left behind, and the others stop in order', async (t) => {
  const { log, row } = recorder();
  const manager = managerOf({
    store: row('store'),
    slow: row('slow', {}, (_, { onStop }) => onStop(() => delay(20).then(() => log.push('waited for')))),
    stuck: row('stuck', {}, (_, { onStop }) => onStop(() => new Promise(() => {}))),
  });
  await manager.start();
  log.length = 0;
  await manager.stop((name) => (name === 'stuck' ? 1 : undefined));
  t.same(log, ['-stuck', '-slow', 'waited for', '-store']);
});

t.test("an error's text is in the message and not in the cause, even if the component repeats it", async (t) => {
  const start = (_, { logger }) => new LastingFailure(logger).failed(failureOf('cannot work', new Error('hunter2')));
  const manager = managerOf({ a: { start, health: () => 'cannot work: hunter2' } });
  await manager.start();
  t.has(manager.status(), [{ message: 'cannot work: hunter2', cause: 'cannot work' }]);
  await manager.stop();
});

t.test('the status has problems and children', async (t) => {
  const child = { name: 'part', state: 'failed', restarts: 2, message: 'x' };
  const manager = managerOf({ a: { start: () => 7, health: (value) => `${value} is odd`, children: () => [child] } });
  t.same(states(manager), { a: 'waiting' });
  await manager.start();
  t.same(manager.status(), [
    { name: 'a', state: 'unhealthy', restarts: 0, message: '7 is odd', cause: '7 is odd' },
    { ...child, name: 'a/part' },
  ]);
});

t.test('whatever fails or is toggled: one instance a row, none outlives a need, all recover and stop', async (t) => {
  const rows = fc.array(fc.record({ needs: fc.array(fc.nat(5)), ticks: fc.nat(2), leader: fc.boolean() }), {
    minLength: 1,
    maxLength: 6,
  });
  const events = fc.array(fc.tuple(fc.constantFrom('throw', 'fail start', 'toggle', 'tick', 'sleep'), fc.nat(5)));
  const ticks = async (count: number) => {
    for (let tick = 0; tick < count; tick++) await nextTick();
  };
  await fc.assert(
    fc.property(rows, events, fc.boolean(), async (specs, steps, recover) => {
      const live = new Map<string, object>();
      const failNext = new Set<string>();
      const violations: string[] = [];
      let leads = false;
      let reconcile = () => {};
      const table = { root: { start: (_, context) => ({ reconcile } = context) } };
      for (const [index, spec] of specs.entries()) {
        const name = `r${index}`;
        const needs = spec.needs.filter((n) => n < index && (spec.leader || !specs[n].leader)).map((n) => `r${n}`);
        table[name] = {
          needs,
          ...(spec.leader ? { mode: 'background', enabled: () => leads } : {}),
          async start(given, { onStop, logger }) {
            loggers.set(name, logger);
            const check = () => needs.every((n) => live.get(n) === given[n]) || violations.push(`${name}: stale need`);
            if (live.has(name)) violations.push(`${name}: twice`);
            const self = {};
            live.set(name, self);
            onStop(async () => {
              await ticks(spec.ticks);
              check();
              live.delete(name);
            });
            await ticks(spec.ticks);
            check();
            if (failNext.delete(name)) throw new Error('cannot start');
            return self;
          },
        };
      }
      const manager = managerOf(table, { abortTimeoutMs: 60_000 });
      await manager.start();
      for (const [event, index] of steps) {
        if (event === 'throw' && loggers.has(`r${index}`)) throwIn(`r${index}`);
        if (event === 'fail start') failNext.add(`r${index}`);
        if (event === 'tick') await ticks(index);
        if (event === 'sleep') await delay(1);
        if (event === 'toggle') {
          leads = !leads;
          reconcile();
        }
      }
      if (recover) await until(() => manager.status().every(({ state }) => state === 'running'), 1);
      await manager.stop();
      if (violations.length > 0 || live.size > 0) throw new Error(`${violations}; running: ${[...live.keys()]}`);
    }),
    { numRuns: 300 },
  );
  t.pass();
});

t.test('a first start that fails for a transient reason is repeated, and the rows below wait', async (t) => {
  const { log, row } = recorder();
  const errors = [new Error('slow'), new Error('slow')];
  const table = {
    a: row('a', {}, () => errors.length > 0 && Promise.reject(errors.pop())),
    b: row('b'),
    c: row('c', {}, () => Promise.reject(new Error('broken'))),
  };
  await t.rejects(managerOf(table, { isTransient: ({ message }) => message === 'slow' }).start(), /broken/);
  t.same(log, ['+a', '+b', '-b', '-a']);
});
