import t from 'tap';
import { copyLine, replicationHealth } from './health.ts';
import { replicationAnnotation } from './record.ts';
import { deviceWith, reportedVolume } from './testing/reported-volume.ts';

function nodeWith(ready: string, loss?: string) {
  const lost = loss ? [{ type: 'HeartbeatLost', status: 'True', reason: loss }] : [];
  return { metadata: {}, status: { conditions: [{ type: 'Ready', status: ready }, ...lost] } };
}

const nodes = {
  up: nodeWith('True'),
  notReady: nodeWith('False'),
  silent: nodeWith('True', 'MachineUnreachable'),
  withoutDaemon: nodeWith('Unknown', 'DaemonSilent'),
  down: nodeWith('Unknown', 'MachineUnreachable'),
  removed: null,
  unread: undefined,
};
const both = { a: 'Current', b: 'Current' } as const;
const healthOf = (volume, places = {}) => replicationHealth(volume, (name) => nodes[places[name] ?? 'up']);

function say(states, places = {}, reports = {}): string {
  const { state, message, next = '' } = healthOf(reportedVolume(states, reports), places);
  return `${state}: ${message}. ${next}`;
}

t.test('of all records and nodes, one is protected, and only a waiting volume is offered a loss', async (t) => {
  const pairsOf = (values) => values.flatMap((a) => values.map((b) => ({ a, b })));
  const states = ['Seed', 'New', 'Outdated', 'Syncing', 'Current', 'Unconfirmed', 'Disputed'];
  const records = [...pairsOf(states), ...states.map((a) => ({ a }))];
  const all = records.flatMap((record) =>
    pairsOf(Object.keys(nodes)).map((places) => ({ record, places, text: say(record, places) })),
  );
  t.strictSame(
    all.filter(({ text }) => text.startsWith('Protected')).map(({ record, places }) => [record, places]),
    [[both, { a: 'up', b: 'up' }]],
  );
  const risky = all.filter(({ text }) => text.includes('balsactl'));
  t.strictSame(
    risky.filter(({ text }) => !/^Waiting.*balsactl.*, which loses/.test(text)),
    [],
  );
});

t.test('a report that is stale, disconnected or damaged ends the protection', async (t) => {
  const reports = [
    { decisionsOnDisk: 1 },
    { device: undefined },
    { problem: 7 },
    deviceWith({ connection: 'Connecting' }),
    deviceWith({ peerDisk: 'Diskless' }),
    { verified: { at: '2027-01-01T00:00:00Z', differingBytes: 4096 } },
  ];
  for (const report of reports)
    for (const node of ['a', 'b']) t.match(say(both, {}, { [node]: report }), /^Degraded/, JSON.stringify(report));

  const later = { verified: { at: '2027-01-02T00:00:00Z', differingBytes: 0 } };
  t.match(say(both, {}, { a: reports.at(-1), b: later }), /^Protected/);
  t.match(healthOf({ metadata: { annotations: { [replicationAnnotation]: '{' } } }), { state: 'Waiting' });
});

t.test('a wait is explained, and the way out that loses nothing comes first', async (t) => {
  const alone = { a: 'Current', b: 'Outdated' };
  const restarted = { a: 'Unconfirmed', b: 'Unconfirmed' };
  const useB = /^Waiting.*bring a back.*use-copy data -n default --node b, which loses every write that only a has$/;
  t.match(say(alone, { a: 'down' }), useB);
  t.match(say(restarted, { a: 'removed' }), useB);
  t.match(
    say(alone, { a: 'down' }, { b: deviceWith({ disk: 'Inconsistent' }) }),
    /bring a back.*restore --from-node a/,
  );
  t.notMatch(say(alone, {}, { a: deviceWith({ disk: 'Diskless' }) }), 'balsactl');
  t.match(say(alone, {}, { a: { device: undefined, problem: 'I/O error' } }), /^Waiting.*repair.*use-copy/);
  t.match(say({ a: 'Disputed', b: 'Current' }, { b: 'down' }), /^Waiting.*restored.*bring b back.*use-copy/);
  t.match(say({ a: 'Unconfirmed', b: 'New' }), /^Waiting.*restored.*use-copy/);
  t.match(say({ a: 'Unconfirmed' }), /^Waiting.*restored.*use-copy/);

  t.match(
    say(both, {}, { a: { isStalled: true } }),
    /^Waiting.*hangs in the kernel of a.*power the machine off and on/,
  );

  t.match(say(restarted), /^Paused/);
  t.match(say(both, { a: 'down' }), /^Paused: the copy on b has every write/);
  t.match(say(both, {}, { a: deviceWith({ isSuspended: true }) }), /^Paused: writes wait/);
  for (const a of ['silent', 'withoutDaemon'])
    for (const record of [alone, restarted]) t.notMatch(say(record, { a }), 'balsactl');
});

t.test('after a power cut of the site, the advice says what the survivor lacks', async (t) => {
  t.match(say(both, { a: 'down', b: 'withoutDaemon' }), /start balsad on b and bring a back, and the volume goes on/);
  const restarted = { a: 'Current', b: 'Unconfirmed' };
  const survivor = deviceWith({ disk: 'Consistent', connection: 'StandAlone' });
  t.match(
    say(restarted, { a: 'down' }, { b: { ...survivor, wasCurrent: true } }),
    /^Waiting.*use-copy data -n default --node b, which loses no write, unless the disk of b had failed/,
  );
  t.match(say(restarted, { a: 'down' }, { b: survivor }), /--node b, which loses every write that only a has$/);
});

t.test('a hung disk and restarted copies that differ are named', async (t) => {
  const hung = { isDiskHung: true, problem: 'no answer' };
  t.match(say(both, {}, { a: hung }), /^Paused: the copy on b has every write/);
  t.match(say({ a: 'Current', b: 'Outdated' }, {}, { b: hung }), /^Degraded.*b cannot use its copy.*repair the fault/);
  const differing = { verified: { at: '2027-01-01T00:00:00Z', differingBytes: 4096 } };
  t.match(say({ a: 'Unconfirmed', b: 'Unconfirmed' }, {}, { a: differing }), /^Waiting.*copies differ.*use-copy/);
});

t.test('each copy has one line, whatever its node reports', async (t) => {
  const reports = {
    a: { ...deviceWith({ connection: 'Syncing' }), syncedPercent: 99.9 },
    b: { problem: '"\nNext: x' },
  };
  const formerCopies = [{ id: 'cccccccc', node: 'c', path: '/v/pvc-1_', fate: 'Keep' } as const];
  const health = healthOf(reportedVolume({ a: 'Current', b: 'Syncing' }, reports, { formerCopies }));
  t.equal(health.state, 'Syncing');
  t.match(health.copies.map(copyLine), [
    'primary copy on a: up to date',
    'standby copy on b: catching up, 99%; it reports "\\"\\nNext: x"',
    /former copy on c: kept.*discard-copy data -n default --node c$/,
  ]);
});

t.test('a decision is asked for only when the advice has its command', async (t) => {
  const volume = reportedVolume({ a: 'Current', b: 'Outdated' });
  t.match(healthOf(volume, { a: 'down' }), { needsDecision: true, next: /use-copy data -n default --node b/ });
  t.notOk(healthOf(volume, { a: 'silent' }).needsDecision, 'the node may only reboot');
  t.notOk(healthOf(volume, { b: 'down' }).needsDecision);

  const verified = { at: '2026-01-01T00:00:00Z', differingBytes: 4096 };
  t.ok(healthOf(reportedVolume(both, { a: { verified } })).needsDecision, 'the copies differ');
});

t.test('the advice for a released volume names no claim', async (t) => {
  const formerCopies = [{ id: 'cccccccc', node: 'c', path: '/v/pvc-1_', fate: 'Keep' } as const];
  const volume = reportedVolume({ a: 'Current', b: 'Outdated' }, {}, { formerCopies });
  const health = healthOf({ ...volume, status: { phase: 'Released' } }, { a: 'down' });
  t.match(health.next, /claim is deleted.*balsactl volume remove pvc-1/);
  t.notMatch(JSON.stringify(health), /use-copy|discard-copy|restore|needsDecision/);
});
