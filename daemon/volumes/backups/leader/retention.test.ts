import t from 'tap';
import { backupsToForget } from './retention.ts';

const origin = { cluster: 'c', incarnation: '1' };
const now = Date.parse('2026-03-11T12:00:00Z');
const backup = (time, facts = {}) => ({
  ...{ id: time, time: new Date(`${time}Z`), kind: 'volume', claimUid: 'a', orderedBy: 'schedule' },
  ...origin,
  ...facts,
});
const three = (facts) =>
  ['2026-03-01T00:00', '2026-03-02T00:00', '2026-03-03T00:00'].map((time) => backup(time, facts));
const forget = (backups, options = {}) =>
  backupsToForget(backups, {
    keep: { last: 1 },
    now,
    origin,
    beingRestored: [],
    lastOperations: new Set(),
    ...options,
  });
const idsOf = (backups) => backups.map(({ id }) => id).sort();

t.test('each rule keeps the newest backup of its latest periods', async (t) => {
  const all = Array.from({ length: 200 }, (_, n) =>
    backup(new Date(now - n * 12 * 3_600_000).toISOString().slice(0, 16)),
  );
  const kept = (keep) => {
    const forgotten = forget(all, { keep });
    return all.filter((each) => !forgotten.includes(each)).map(({ id }) => id.slice(5, 13));
  };
  t.same(kept({ last: 2 }), ['03-11T12', '03-11T00']);
  t.same(kept({ hourly: 2 }), ['03-11T12', '03-11T00']);
  t.same(kept({ daily: 2 }), ['03-11T12', '03-10T12']);
  t.same(kept({ weekly: 3 }), ['03-11T12', '03-08T12', '03-01T12'], 'a week ends on Sunday');
  t.same(kept({ last: 2, monthly: 2, yearly: 2 }), ['03-11T12', '03-11T00', '02-28T12', '12-31T12']);
  t.same(kept({ yearly: 3 }), ['03-11T12', '12-31T12', '12-02T00'], 'a count that is left keeps the oldest');
});

t.test('only this incarnation of this cluster loses backups', async (t) => {
  for (const facts of [{ cluster: 'other' }, { incarnation: '2' }, { incarnation: undefined }, { claimUid: undefined }])
    t.same(forget(three(facts)), [], JSON.stringify(facts));
  t.equal(forget(three()).length, 2);
});

t.test('no series pushes out the backups of another', async (t) => {
  const others = [{ claimUid: 'deleted' }, { orderedBy: 'user' }, { kind: 'cluster', claimUid: undefined }];
  t.same(
    idsOf(forget([...three(), ...others.map((facts) => backup('2020-01-01T00:00', facts))])),
    idsOf(three().slice(0, 2)),
  );
});

t.test('a backup that a restore reads stays', async (t) => {
  t.same(idsOf(forget(three(), { beingRestored: ['2026-03-01'] })), ['2026-03-02T00:00']);
});

t.test('wrong clocks cost no backup', async (t) => {
  t.same(idsOf(forget([...three(), backup('2099-01-01T00:00')])), idsOf(three().slice(0, 2)), 'one from the future');
  const last = backup('1970-01-01T00:00', { operation: 'last' });
  t.notOk(forget([...three(), last], { lastOperations: new Set(['last']) }).includes(last), 'the last, dated first');
  t.same(forget(three(), { now: 0 }), [], "the leader's is behind");
  t.equal(forget(three(), { keep: { daily: 3 }, now: now * 2 }).length, 0, "the leader's is ahead");
});

t.test('live copies do not push out the last consistent backup', async (t) => {
  const steady = ['2026-02-01T00:00', '2026-02-02T00:00'].map((time) => backup(time, { consistency: 'Instant' }));
  t.same(idsOf(forget([...steady, ...three({ consistency: 'Live' })])), [
    '2026-02-01T00:00',
    '2026-03-01T00:00',
    '2026-03-02T00:00',
  ]);
});

t.test("the claims of a pod keep their last common moment while one's backups fail", async (t) => {
  const of = (volume, day) => backup(`2026-03-0${day}T00:00`, { volume, claimUid: volume, operation: day, group: '2' });
  const all = [of('log', '1'), of('table', '1'), of('log', '2'), of('table', '2'), of('log', '3'), of('log', '4')];
  t.same(
    forget(all).map(({ volume, operation }) => volume + operation),
    ['log3', 'log1', 'table1'],
  );
});

t.test("a group's last complete backup is kept, also if it is a live copy", async (t) => {
  const common = { ...origin, kind: 'volume', group: '2', consistency: 'Live', time: new Date(0) };
  const backups = ['a4', 'b3', 'a2', 'b2', 'a1', 'b1'].map((id) => ({
    ...common,
    id,
    volume: id[0],
    claimUid: id[0],
    operation: id[1],
    sequence: id[1],
  }));
  const pruning = { keep: { last: 1 }, now: 0, origin, beingRestored: [], lastOperations: new Set() };
  t.same(
    backupsToForget(backups, pruning).map(({ id }) => id),
    ['a1', 'b1'],
  );
});
