import t from 'tap';
import { backoffMs } from './backoff.ts';

t.test('the delay doubles up to its limit', async (t) => {
  const delay = (failures: number) => backoffMs(failures, { initialMs: 250, maxMs: 1500 });
  t.strictSame([0, 1, 2, 3, 4].map(delay), [250, 500, 1000, 1500, 1500]);
  t.strictSame([31, 32, 1024, 1e9].map(delay), [1500, 1500, 1500, 1500], 'no overflow');
});
