import t from 'tap';
import { errorMessage } from './errors.ts';

t.test('errorMessage', async (t) => {
  t.equal(errorMessage(new RangeError('too far')), 'too far');
  t.strictSame(['text', 7, undefined, null].map(errorMessage), ['text', '7', 'undefined', 'null']);
});
