import t from 'tap';
import { StatusResponse } from '../../../proto/generated/balsa/control/v1/control.ts';
import type { Problem } from '../problem.ts';
import { otherStoresRule, storeRule } from './servers.ts';

const members = [1n, 2n].map((id) => ({ id, name: `s${id}` }));

function problemsOf(own: string[], other: string[], leaderId = 1n, apiError = ''): Problem[] {
  const reply = StatusResponse.create({ store: { memberId: 1n, leaderId, errors: own }, members, apiError });
  const answer = StatusResponse.create({ store: { memberId: 2n, leaderId, errors: other } });
  const answers = new Map([reply, answer].map((one) => [one.store!.memberId, one]));
  return [storeRule, otherStoresRule].flatMap((rule) => rule.judge({ now: 0, reply, answers }));
}

t.test('the cause, which notifications send, quotes no error of the store or the API', async (t) => {
  const error = 'cannot decode "password=marker"';
  const situations = {
    store: problemsOf([error], []),
    API: problemsOf([], [], 1n, error),
    'other server': problemsOf([], [error]),
    'no quorum': problemsOf([error], [], 0n),
  };
  for (const [situation, [{ quoted, ...sent }]] of Object.entries(situations))
    t.strictSame([JSON.stringify(sent).includes('marker'), quoted], [false, { text: error }], situation);
});

t.test("the cause comes from the store's faults and from etcd's alarms", async (t) => {
  const causeOf = (error: string, faults: string[] = []): string => {
    const reply = StatusResponse.create({ store: { leaderId: 1n, errors: [error], faults }, members });
    return storeRule.judge({ now: 0, reply, answers: new Map() })[0].cause;
  };
  t.match(causeOf('an error', ['DiskFull']), /^the server's disk is full/);
  t.match(causeOf('memberID:1 alarm:NOSPACE '), /^the store has reached its quota/);
  t.match(causeOf("the server's disk is full"), /only balsactl shows it$/);
});
