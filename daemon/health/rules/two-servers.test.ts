import t from 'tap';
import { twoServers } from './two-servers.ts';

const now = 1_800_000_000_000;

function adviceFor(voters: number, { learnerMinutes = -1, isExternal = false } = {}): string | undefined {
  const learners = learnerMinutes < 0 ? [] : [{ name: 'new', isLearner: true }];
  const members = [...Array.from({ length: voters }, (_, index) => ({ name: `s${index}` })), ...learners];
  const nodes = learnerMinutes > 0 ? [{ name: 'new', createdUnixSeconds: now / 1000 - 60 * learnerMinutes }] : [];
  const reply = { store: { isExternal }, members, nodes };
  return twoServers.judge({ now, reply, answers: new Map() } as never)[0]?.next.advice;
}

t.test('two voters are a warning, unless a third is joining', async (t) => {
  t.strictSame([adviceFor(1), adviceFor(2), adviceFor(3)], [undefined, 'join a third server', undefined]);
  t.equal(adviceFor(2, { learnerMinutes: 0 }), undefined);
  t.equal(adviceFor(2, { learnerMinutes: 5 }), undefined);
  t.match(adviceFor(2, { learnerMinutes: 60 }), /^promote/);
  t.equal(adviceFor(2, { isExternal: true }), undefined, 'the servers of an external etcd are no quorum');
});
