import { once } from 'node:events';
import t from 'tap';
import { askUntilAnswered, notLeading, TermEnd } from './leader-question.ts';

t.test('a leader that died is no answer, nor is a member that does not lead', async (t) => {
  const answers = [() => Promise.reject(new Error('read ECONNRESET')), () => notLeading, () => Promise.resolve(-1)];
  t.equal(await askUntilAnswered(() => answers.shift()!(), 60_000), -1);
  t.strictSame(answers, []);
});

t.test('a leader that hangs is not waited for after its term', async (t) => {
  const termEnd = new TermEnd();
  termEnd.follow(1);
  const { signal } = termEnd;
  const hang = () => once(signal, 'abort').then(() => Promise.reject(signal.reason));
  const answer = askUntilAnswered(() => (signal.aborted ? 7 : hang()), 60_000);
  termEnd.follow(1);
  t.notOk(signal.aborted);
  termEnd.follow(2);
  t.equal(await answer, 7);
  t.notOk(termEnd.signal.aborted, 'the next leader can be asked');
});

t.test('it ends, and says why', async (t) => {
  await t.rejects(
    askUntilAnswered(() => Promise.reject(new Error('read ECONNRESET')), 0),
    /ECONNRESET/,
  );
  await t.rejects(
    askUntilAnswered(() => notLeading, 0),
    /no leader/,
  );
});
