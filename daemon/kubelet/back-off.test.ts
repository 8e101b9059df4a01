import t from 'tap';
import { BackOff } from './back-off.ts';

t.test('keys that have long been quiet are removed', async (t) => {
  let now = 0;
  const backOff = new BackOff(10, 100, () => now);
  backOff.next('deleted');
  now = 200;
  backOff.next('failing');
  now = 301;
  backOff.next('new');
  t.same([backOff.delay('deleted'), backOff.delay('failing')], [0, 10]);
});
