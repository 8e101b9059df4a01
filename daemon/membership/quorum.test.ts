import t from 'tap';
import { createLogger } from '../lib/logger.ts';
import { storeError } from '../store/store-error-table.ts';
import { waitForQuorum } from './quorum.ts';

const answering = (...failures: ('timeout' | 'no_leader' | 'corrupt')[]) => ({
  range: async () => {
    const failure = failures.shift();
    if (failure !== undefined) throw storeError(failure);
    return { kvs: [], count: 0, more: false, revision: 1 };
  },
  members: async () => [],
});

t.test('a server waits for the others, but not for a store that is broken', async (t) => {
  const logger = createLogger('test', 'silent');
  await waitForQuorum(answering('timeout', 'no_leader', 'timeout'), logger);
  await t.rejects(waitForQuorum(answering('timeout', 'corrupt'), logger), { code: 'corrupt' });
});
