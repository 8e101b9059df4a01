import t from 'tap';
import { createLogger } from '../../lib/logger.ts';
import { serviceUnavailable, timeout } from '../status-errors.ts';
import { startStep } from './start-step.ts';

const logger = createLogger('test', 'silent');

t.test('a store that is slow or has no leader yet is asked again', async (t) => {
  const failures = [timeout('etcdserver: request timed out'), serviceUnavailable('etcdserver: no leader')];
  let done = 0;
  await startStep(
    async () => {
      const failure = failures.shift();
      if (failure !== undefined) throw failure;
      done++;
    },
    logger,
    1,
  );
  t.equal(done, 1);
  t.same(failures, []);
});

t.test('any other failure ends the start', async (t) => {
  let tries = 0;
  const step = async (): Promise<void> => {
    tries++;
    throw new Error('the disk is gone');
  };
  await t.rejects(startStep(step, logger, 1), /the disk is gone/);
  t.equal(tries, 1);
});
