import t from 'tap';
import { findLeaks } from './leaks.ts';

const historyOf = (owner: string, counts: number[]) =>
  counts.map((count, i) => ({ round: 2 ** (i + 1), census: new Map([[owner, count]]) }));

t.test('an owner that gains objects in every interval is a leak', async (t) => {
  t.same(findLeaks(historyOf('kubelet.#seen', [20, 40, 80, 160])), ['kubelet.#seen: 20 -> 40 -> 80 -> 160']);
  t.same(findLeaks(historyOf('kubelet.#seen', [20, 40, 80, 90])), [], 'a cache that has filled');
  t.same(findLeaks(historyOf('kubelet.#seen', [0, 900, 0, 900])), [], 'a path that changes');
  t.same(findLeaks(historyOf('kubelet.#seen', [20, 40, 80])), [], 'too few intervals');
  t.same(findLeaks(historyOf('view.log.#batches', [20, 40, 80, 160])), [], 'a bounded cache');
});

t.test('more watches are a leak, but more versions of the same watches are not', async (t) => {
  t.equal(findLeaks(historyOf('_onTimeout.query', [20, 40, 80, 160])).length, 1);
  t.same(findLeaks(historyOf('_onTimeout.query.resourceVersion', [20, 40, 80, 160])), []);
});
