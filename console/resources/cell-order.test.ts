import t from 'tap';
import { compareKeys, sortKeyOf } from './cell-order.ts';

t.test('cells sort by what they state', async (t) => {
  for (const cells of [
    ['<unknown>', '59s', '2m5s', '170m', '3h', '2d1h', '1y'],
    ['500Mi', '1G', '1Gi', '10Gi'],
    ['0', '2 (5m ago)', '3', '11 (1s ago)'],
    ['10.0.0.9', '10.0.0.10', 'web-2', 'web-10'],
  ])
    t.same(
      cells.toReversed().sort((a, b) => compareKeys(sortKeyOf(a), sortKeyOf(b))),
      cells,
    );
});
