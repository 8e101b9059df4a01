import t from 'tap';
import { afterBackup, beforeRestore, contentWarnings } from './backup-contents.ts';

const claimWith = (annotations = {}) => ({ metadata: { namespace: 'ns', name: 'db', annotations }, spec: {} });
const day = (number: number): string => `2030-01-0${number + 1}T00:00:00Z`;

/** Backs up once a day. Each count is of files and bytes, and each backup's ID is its index. */
function history(counts: number[][], claim = claimWith()) {
  let contents = {};
  for (const [index, [files, bytes]] of counts.entries()) {
    const backup = { operation: `op-${index}`, finishedAt: day(index) };
    contents = afterBackup(contents, { id: String(index), count: { files, bytes } }, backup, claim);
  }
  return contents;
}
const [full, empty, fresh, compacted] = [
  [1000, 1e9],
  [0, 0],
  [950, 4e7],
  [3, 8e8],
];
const [tiny, tinier] = [
  [1, 500],
  [1, 5],
];

for (const [name, counts, lastFull] of [
  ['an emptied volume names its last full backup for days', [full, full, empty, empty, fresh, empty], '1'],
  ['a database that was initialized again counts as emptied', [full, fresh], '0'],
  ['so does a small volume that has lost everything', [tiny, empty], '0'],
  ['a small file may shrink', [tiny, tinier], undefined],
  ['a compaction is no loss', [full, compacted], undefined],
  ['a volume may stay empty', [empty, empty], undefined],
  ['the warning ends when the data is back', [full, empty, full], undefined],
])
  t.test(name, async (t) => t.equal(history(counts).lastFull?.id, lastFull));

t.test('the annotation accepts one loss, and not the next', async (t) => {
  const claim = claimWith({ 'balsa.io/backup-accept-emptied': '0' });
  t.same(contentWarnings(history([full, empty]), claim), []);
  t.equal(history([full, empty, empty], claim).lastFull, undefined, 'the backup may be pruned');
  t.match(contentWarnings(history([full, empty, fresh, empty], claim), claim), [{ message: /--backup 2/ }]);
});

t.test('only the restore of a backup from before the loss ends the warning', async (t) => {
  const contents = history([full, full, empty]);
  const ends = (index: number) =>
    'restore' in beforeRestore(contents, 'r', { operation: `op-${index}`, time: new Date(day(index)) });
  t.same([0, 1, 2].map(ends), [true, true, false]);
});

t.test('a missed path is safe in a shell, and is remembered while no pod runs', async (t) => {
  const missed = [{ path: '/a;$(b)', cause: 'image' }, { path: '/c', cause: 'unknown' }, null];
  const found = afterBackup({}, { missed }, {}, claimWith());
  t.match(contentWarnings(afterBackup(found, {}, {}, claimWith()), claimWith()), [{ message: /missed=.a___b_$/ }]);
  t.same(contentWarnings(found, claimWith({ 'balsa.io/backup-accept-missed': '/x, /a___b_' })), []);
  t.same(afterBackup(found, { missed: [] }, {}, claimWith()).missed, []);
});
