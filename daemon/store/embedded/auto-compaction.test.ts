import t from 'tap';
import { autoCompaction } from './auto-compaction.ts';

t.test('what is older than the time to keep it goes', async (t) => {
  const compaction = autoCompaction(100)!;
  t.equal(compaction.interval, 10_000);
  t.equal(compaction.observe(0, 5), undefined);
  t.equal(compaction.observe(50_000, 8), undefined);
  t.equal(compaction.observe(100_000, 9), 5, 'as it was 100 seconds ago');
  t.equal(compaction.observe(149_999, 9), undefined);
  t.equal(compaction.observe(400_000, 9), 9);
  t.equal(compaction.observe(500_000, 9), undefined, 'nothing has changed since');
});

t.test('all but the last revisions go', async (t) => {
  const compaction = autoCompaction({ revisions: 1000 })!;
  t.equal(compaction.observe(0, 1000), undefined);
  t.equal(compaction.observe(1, 1500), 500);
  t.equal(compaction.observe(2, 1500), undefined);
  t.equal(compaction.observe(3, 1501), 501);
});

t.test('all history may be kept', async (t) => {
  t.equal(autoCompaction(0), undefined);
});
