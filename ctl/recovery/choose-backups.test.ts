import t from 'tap';
import { backupsFor, chooseSnapshot } from './choose-backups.ts';

/** Rows of `id cluster incarnation [volume]`, newest first. */
const repository = (...rows: string[]) =>
  rows.map((row, index) => {
    const [id, cluster, incarnation, volume] = row.split(' ');
    return {
      id,
      cluster,
      incarnation,
      volume,
      kind: volume ? 'volume' : 'cluster',
      time: new Date(1e9 - index * 1000),
    };
  });

t.test('the newest snapshot is chosen, unless another cluster uses the repository', async (t) => {
  const restoredOnce = repository('v c 2 pvc', 'a3 c 2', 'a2 c 1', 'b1 c 1');
  t.equal(chooseSnapshot(restoredOnce, undefined).id, 'a3');
  t.equal(chooseSnapshot(restoredOnce, 'b').id, 'b1');
  t.throws(() => chooseSnapshot(restoredOnce, 'a'), /several snapshots begin with a/);
  t.throws(() => chooseSnapshot(restoredOnce, 'v'), /no cluster snapshot v/);
  t.throws(() => chooseSnapshot(repository('v c 1 pvc'), undefined), /holds no snapshot/);
  t.throws(() => chooseSnapshot(repository('s3 c 1', 's2 c 1', 's1 d 5'), undefined), /several clusters.*s3.*s1/s);
  t.throws(() => chooseSnapshot(repository('s3 c 2', 's2 c 1', 's1 c 2'), undefined), /several clusters.*s3.*s2/s);
  t.equal(chooseSnapshot(repository('s4 c 1', 's3 c 1', 's2 c 2', 's1 c 1'), undefined).id, 's4', 'a trial has ended');
  t.throws(() => chooseSnapshot(repository('v c 1 pvc', 's2 c 2', 's1 c 1'), undefined), /trial restore.*s1.*s2/s);
});

t.test("a volume gets neither another cluster's backup nor a trial restore's", async (t) => {
  const all = repository('other d 9 a', 'trial c 3 a', 'a2 c 2 a', 's c 2', 'a1 c 1 a', 'b1 c 1 b');
  t.same(
    backupsFor(all, all[3]).map(({ id }) => id),
    ['a2', 'b1'],
  );
});

t.test('an older snapshot gets the volumes of its time, and names the later ones', async (t) => {
  const all = repository('s3 c 1', 'b2 c 1 b', 'a3 c 1 a', 's2 c 1', 'b1 c 1 b', 'a2 c 1 a', 's1 c 1', 'a1 c 1 a');
  t.match(backupsFor(all, all[6]), [
    { id: 'b1', isAfterSnapshot: true, doubt: /newer than the snapshot/ },
    { id: 'a1', isAfterSnapshot: false, doubt: /backup a3 .* has later ones/ },
  ]);
});

t.test('the user chooses between a live copy and the last consistent backup', async (t) => {
  const all = repository('s c 1', 'a2 c 1 a', 'a1 c 1 a');
  all[1].consistency = 'Live';
  t.match(backupsFor(all, all[0]), [{ needsChoice: true, doubt: /database may be damaged.*backup a1/ }]);
  t.match(backupsFor(all, all[0], { prefer: 'latest' }), [{ id: 'a2', needsChoice: false }]);
  t.match(backupsFor(all, all[0], { prefer: 'consistent' }), [{ id: 'a1', needsChoice: false }]);
  t.match(backupsFor(all.slice(0, 2), all[0]), [{ id: 'a2', needsChoice: false }], 'there is no other');

  all[1].acceptsLive = 'true';
  t.match(backupsFor(all, all[0], { prefer: 'consistent' }), [{ id: 'a2' }], 'the claim has asked for it');
});

/** Makes a group of the backups whose IDs end in the same digit. */
const inPairs = (all) =>
  all.map((one) => (one.volume ? { ...one, claim: one.volume, group: '2', operation: one.id[1] } : one));

t.test("a pod's claims get backups of one moment", async (t) => {
  const oneFailed = inPairs(repository('s c 1', 'a2 c 1 a', 'b1 c 1 b', 'a1 c 1 a'));
  t.match(backupsFor(oneFailed, oneFailed[0]), [{ id: 'a1', doubt: /backup a2 .* is skipped/ }, { id: 'b1' }]);

  const oneLive = inPairs(repository('s c 1', 'a2 c 1 a', 'b2 c 1 b', 'b1 c 1 b', 'a1 c 1 a'));
  oneLive[1].consistency = 'Live';
  t.match(backupsFor(oneLive, oneLive[0], { prefer: 'consistent' }), [{ id: 'a1' }, { id: 'b1' }]);

  const snapshotBetween = inPairs(repository('s2 c 1', 'b2 c 1 b', 's1 c 1', 'a2 c 1 a', 'b1 c 1 b', 'a1 c 1 a'));
  t.match(backupsFor(snapshotBetween, snapshotBetween[2]), [{ id: 'b1' }, { id: 'a1' }]);

  const laterAlone = oneFailed.with(1, { ...oneFailed[1], group: undefined });
  t.match(backupsFor(laterAlone, laterAlone[0]), [
    { id: 'a2' },
    { id: 'b1', doubt: /a gets files of another moment.*backup a1/ },
  ]);
});
