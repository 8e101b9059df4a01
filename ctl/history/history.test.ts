import t from 'tap';
import { GrpcError, grpcStatus } from '../../daemon/transport/grpc/status.ts';
import { readHistory } from './changes.ts';
import { diffLines } from './diff-lines.ts';
import { fieldChanges } from './field-changes.ts';
import { formatHistory } from './format.ts';
import { asManifest } from './manifest.ts';
import { stateAt } from './state-at.ts';
import { formatLocalTime, parseMoment } from './times.ts';

const iso = (seconds: number) => new Date(seconds * 1000).toISOString();
const change = (revision: number, object: object, more = {}) => ({
  revision,
  type: 'Modified',
  time: iso(revision),
  isTimeExact: true,
  object,
  ...more,
});

/** A server that sends two changes a page. */
const serving = (all) => async (path: string) => {
  const before = Number(/before=(\d+)/.exec(path)?.[1] ?? Infinity);
  const older = all.filter(({ revision }) => revision < before);
  const range = { since: iso(5), now: iso(100), retentionSeconds: 5400, maxBytes: 2 ** 20, warnings: [] };
  return JSON.stringify({
    kind: 'ObjectHistory',
    ...range,
    changes: older.slice(-2),
    previous: older.at(-3),
    more: older.length > 2,
  });
};
const get = serving([
  change(10, { spec: { a: 1 } }, { type: 'Created' }),
  change(20, { spec: { a: 2 } }),
  change(30, { spec: { a: 2 }, status: { b: 1 } }),
  change(40, { spec: { a: 2 }, status: { b: 2 } }),
  change(50, { spec: { a: 3 }, status: { b: 2 } }, { isTimeExact: false, manager: 'x\n\x1b[1m' }),
]);

t.test('the limit counts the changes that are shown', async (t) => {
  const history = await readHistory(get, '/a', { limit: 2, withoutStatus: true });
  t.same([history.changes.map(({ revision }) => revision), history.more], [[20, 50], true]);
  const text = formatHistory('a', history, false);
  t.match(text, 'at most 1h30m and 1.0 MiB');
  t.match(text, 'modified by an unknown manager\n  - spec.a: 1\n  + spec.a: 2\n');
  t.match(text, ' or earlier  revision 50  modified by x\\n\\u001b[1m\n');
});

t.test('a moment is found across pages, and a doubt is told', async (t) => {
  t.match(await stateAt(get, '/a', { time: 20_000 }), { state: { revision: 20 }, warnings: { length: 0 } });
  t.match(await stateAt(get, '/a', { revision: 19 }), { state: { revision: 10 } });
  t.match(await stateAt(get, '/a', { agoMs: 55_000 }), {
    state: { revision: 40 },
    warnings: [/revision 50, has no exact time/],
  });
  t.equal((await stateAt(get, '/a', { time: 7000 })).state, undefined);
  await t.rejects(stateAt(get, '/a', { time: 4000 }), /reaches back only to/);
});

t.test('an extension server, which answers with the object or with NotFound, is named as such', async (t) => {
  for (const get of [
    async () => '{"kind":"Pod","metadata":{}}',
    () => Promise.reject(new GrpcError(grpcStatus.notFound, '')),
  ])
    await t.rejects(readHistory(get, '/a'), /keeps no history/);
});

t.test('a diff names items, compares texts by line, and shows a new order', async (t) => {
  const lines = (before: object, after: object) =>
    diffLines(fieldChanges(before, after)).map(({ sign, text }) => sign + text);
  const [a, b] = [{ name: 'a' }, { name: 'b', on: true }];
  t.same(lines({ list: [a, b] }, { list: [{ ...b, on: 'true' }] }), [
    '-list[name=a]:',
    '-  name: a',
    '-list[name=b].on: true',
    '+list[name=b].on: "true"',
  ]);
  t.same(lines({ 'a.conf': 'x\ny\n' }, { 'a.conf': 'x\nz\n' }), [' ["a.conf"]:', '   x', '-  y', '+  z']);
  t.same(fieldChanges({ list: [a, b] }, { list: [b, a] }), [{ path: 'list', before: [a, b], after: [b, a] }]);
  t.same(fieldChanges({}, { constructor: 1, metadata: { resourceVersion: '2' } }), [{ path: 'constructor', after: 1 }]);
});

t.test("a manifest has nothing of one incarnation's", async (t) => {
  const labels = { 'batch.kubernetes.io/controller-uid': 'u', app: 'a' };
  const job = { apiVersion: 'batch/v1', kind: 'Job' };
  const metadata = { name: 'a', uid: 'u', ownerReferences: [{}], finalizers: ['orphan'], deletionTimestamp: 'x' };
  t.strictSame(
    asManifest({ ...job, metadata, spec: { selector: {}, template: { metadata: { labels } } }, status: {} }),
    {
      ...job,
      metadata: { name: 'a' },
      spec: { template: { metadata: { labels: { app: 'a' } } } },
    },
  );
  const headless = { apiVersion: 'v1', kind: 'Service', metadata: { name: 'a' }, spec: { clusterIP: 'None' } };
  t.strictSame(asManifest(headless), headless);
});

t.test('--at', async (t) => {
  process.env.TZ = 'America/St_Johns';
  const now = new Date('2026-03-02T08:00:00-03:30');
  const at = (text: string) => parseMoment(text, now);
  t.same([at('12'), at('1h30m'), at('2d ago')], [{ revision: 12 }, { agoMs: 5_400_000 }, { agoMs: 172_800_000 }]);
  for (const text of ['22:30', '2026-03-01 22:30', '2026-03-02T02:00:00Z', '2026-03-01T22:30:00.000-03:30'])
    t.equal(formatLocalTime(at(text).time), '2026-03-01T22:30:00.000-03:30', text);
  for (const text of ['', '0', '-1', 'yesterday', '25:00', '2026-02-30T10:00', '2026-13-01T10:00', '2026-03-01', '5x'])
    t.throws(() => at(text), /expected a revision/, text);
});
