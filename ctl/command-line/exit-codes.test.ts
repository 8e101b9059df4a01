import t from 'tap';
import { plainly } from './exit-codes.ts';

t.test('that no server answers is said in plain words', async (t) => {
  const before = 'No connection established. Last error: ';
  t.equal(
    plainly(`${before}Error: connect ECONNREFUSED 10.0.0.9:6440. Resolution note: `),
    'no server answers: connect ECONNREFUSED 10.0.0.9:6440',
  );
  t.equal(plainly(`${before}read ECONNRESET`), 'no server answers: read ECONNRESET');
  t.equal(plainly('pods "a" not found'), 'pods "a" not found');
});
