import { EventEmitter } from 'node:events';
import t from 'tap';
import { apiComponents } from '../api/server/components.ts';
import { configFromArguments } from '../config/config.ts';
import { kubeletComponents } from '../kubelet/components/table.ts';
import { warnOf } from '../lib/components/health-checks.ts';
import { ComponentManager } from '../lib/components/manager.ts';
import { createLogger } from '../lib/logger.ts';
import { every } from '../lib/periodic.ts';
import { until } from '../lib/testing/eventually.ts';
import { guardListeners, inBackground } from '../lib/uncaught-errors.ts';
import { on } from './component-rows.ts';
import { nodeComponents } from './components.ts';
import { NodeState } from './node-state.ts';
import { offlineComponents } from './offline-components.ts';

const logger = createLogger('test', 'silent');

const callers = {
  timer(logger, fail) {
    const timer = every(1, { logger }, () => {
      void timer.stop();
      fail();
    });
  },
  listener: (logger, fail) => guardListeners(logger, new EventEmitter()).on('event', fail).emit('event'),
  task: (logger, fail) => inBackground(logger, Promise.resolve().then(fail)),
};

/** Runs `table` with starts that do nothing, has a callback of the row `name` throw, and returns who is blamed. */
async function blamed(table, name: string, call) {
  const loggers = new Map();
  const idle = Object.entries(table).map(([key, { needs, onUncaught, ignores }]) => [
    key,
    { needs, onUncaught, ignores, start: (_, context) => void loggers.set(key, context.logger) },
  ]);
  const backoff = { initialMs: 60_000, maxMs: 60_000 };
  const manager = new ComponentManager(Object.fromEntries(idle), { env: {}, logger, backoff });
  await manager.start();
  call(loggers.get(name).child({ pod: 'web' }), () => {
    throw 'a value without a stack';
  });
  const failed = () => manager.status().filter(({ message }) => message === 'a value without a stack');
  await until(() => failed().length > 0, 1);
  const found = failed().map((row) => `${row.name} ${row.state}`);
  await manager.stop();
  return found;
}

t.test('an uncaught error is attributed to its row, for every row', async (t) => {
  const keepRunning = ['plugins', 'certificates', 'store', 'shared-port', 'leader-requests', 'snapshot-schedule'];
  for (const table of [nodeComponents, apiComponents, kubeletComponents, offlineComponents])
    for (const [caller, call] of Object.entries(callers)) {
      const names = Object.keys(table);
      const found = [];
      for (const name of names) found.push(...(await blamed(table, name, call)));
      const stateOf = (name) => (table === nodeComponents && keepRunning.includes(name) ? 'running' : 'unhealthy');
      t.same(
        found,
        names.map((name) => `${name} ${stateOf(name)}`),
        caller,
      );
    }
});

t.test('a check reaches its row through a logger of another name, and through its children', async (t) => {
  const dns = on('any', { start: (_, { log }) => warnOf(log('responder').child({ port: 53 }), 'no upstream') });
  const manager = new ComponentManager({ dns }, { env: { log: (component) => logger.child({ component }) }, logger });
  await manager.start();
  t.strictSame(manager.status(), [{ name: 'dns', state: 'running', restarts: 0, message: 'no upstream' }]);
  await manager.stop();
});

t.test("each field of the node's state has one row that writes it", async (t) => {
  const written = Object.values(nodeComponents).flatMap(({ writes = [] }) => writes);
  t.strictSame(written.sort(), Object.keys(new NodeState()).sort());
});

t.test('where components run', async (t) => {
  const watched = ['store', 'api', 'scheduler', 'agent-certificates', 'containerd', 'kubelet', 'announcer'];
  const running = (isLeader: boolean, ...flags: string[]) => {
    const config = configFromArguments(['--data-dir', t.testdirName, '--node-ip', '192.0.2.1', ...flags]);
    const manager = new ComponentManager(nodeComponents, { env: { config, state: { isLeader } }, logger });
    return watched.filter((name) => manager.status().some((row) => row.name === name));
  };
  t.same(running(true), ['store', 'api', 'scheduler', 'containerd', 'kubelet']);
  t.same(running(false, '--role', 'server'), ['store', 'api']);
  t.same(running(false, '--role', 'agent', '--join', '192.0.2.2', '--token', 'x'), [
    'agent-certificates',
    'containerd',
    'kubelet',
  ]);
  t.same(running(false, '--container-runtime-endpoint', 'unix:///run/cri.sock'), ['store', 'api', 'kubelet']);
});
