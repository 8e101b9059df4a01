import t from 'tap';
import { nextTurn } from '../../lib/time-slices.ts';
import { StatusMonitor } from './status-monitor.ts';

t.test('a server is unready after two failed checks, and lags while its caches do not catch up', async (t) => {
  const status = { isReady: false, nodes: 2000 };
  const waiting = [];
  const catchUp = () => new Promise<void>((resolve) => waiting.push(resolve));
  const monitor = new StatusMonitor({ read: () => status, catchUp });
  const readiness = [false, true, false, true, false, false].map(
    (isReady) => Object.assign(status, { isReady }) && monitor.check().isReady,
  );
  t.same(readiness, [false, true, true, true, true, false]);
  t.match([monitor.check(), monitor.check()], [{ isLagging: false }, { isLagging: true, nodes: 2048 }]);
  waiting.pop()();
  await nextTurn();
  t.equal(monitor.check().isLagging, false);
});
