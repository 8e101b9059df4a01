import t from 'tap';
import { ManualClock } from '../lib/testing/manual-clock.ts';
import { FailureHistory } from './failure-history.ts';

const fault = (message: string) => ({ message, location: '' });

await t.test('a hook keeps failing while three of its last five calls have failed', async (t) => {
  const history = new FailureHistory();
  const verdicts = [...'ab.c.de..'].map((call) => {
    history.called('mutate', undefined);
    history.called('validate', call === '.' ? undefined : fault(call));
    return history.lastingFault?.message ?? '.';
  });
  t.equal(verdicts.join(''), '...ccdee.');
  for (const message of 'xxx') history.answeredBadly('mutate', fault(message));
  t.equal(history.lastingFault?.message, 'x');
});

await t.test('a process keeps failing while it has ended three times within five minutes', async (t) => {
  const clock = new ManualClock();
  const history = new FailureHistory(clock);
  for (const message of 'abc') {
    t.equal(history.lastingFault, undefined);
    clock.advance(100_000);
    history.crashed(fault(message));
  }
  t.equal(history.lastingFault?.message, 'c');
  clock.advance(100_000);
  t.equal(history.lastingFault, undefined);
});
