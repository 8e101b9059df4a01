import t from 'tap';
import { createLogger } from '../../lib/logger.ts';
import type { RunningStore } from '../../store/embedded/embedded.ts';
import { becomeVoter } from './promotion.ts';

t.test('a learner asks for its vote only after it has published its name', async (t) => {
  const own = { id: 2n, name: '', isLearner: true };
  const names = ['', 'n2'];
  const promoted: string[] = [];
  const members = async () => {
    own.name = names.shift() ?? own.name;
    return [own];
  };
  const promote = async () => {
    promoted.push(own.name);
    own.isLearner = false;
  };
  const running = { memberId: own.id, store: { members }, membership: { promote } };
  await becomeVoter(running as unknown as RunningStore, createLogger('test', 'silent'));
  t.same(promoted, ['n2']);
});
