import { mock } from 'node:test';
import t from 'tap';
import { recordingLogger } from '../../lib/testing/recording-logger.ts';
import { nextTurn } from '../../lib/time-slices.ts';
import { LeaderDuties } from './leader-duties.ts';
import { SpaceReclaim } from './space-reclaim.ts';

t.test('a failure to reclaim space is a warning, and is ignored after a stop', async (t) => {
  mock.timers.enable({ apis: ['setInterval'] });
  mock.method(SpaceReclaim.prototype, 'poll', () => Promise.reject(new Error('the store is closed')));
  t.teardown(() => mock.reset());
  const { logger, lines } = recordingLogger();
  const duties = new LeaderDuties({ store: { stats: () => ({}) }, setup: { autoCompaction: 0 }, logger } as never);
  mock.timers.tick(3000);
  await nextTurn();
  t.match(lines.splice(0), [{ msg: /cannot reclaim/ }]);
  mock.timers.tick(3000);
  duties.stop();
  await nextTurn();
  t.same(lines, []);
});
