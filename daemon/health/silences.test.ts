import t from 'tap';
import { MemoryStore } from '../store/memory-store.ts';
import { splitSilenced } from './silences.ts';
import { addSilence, endSilence, readSilences } from './stored-silences.ts';

const now = 1_800_000_000_000;
const hourMs = 3_600_000;

const add = (store: MemoryStore, id: string, { seconds = 3600n, coversDown = false, at = now } = {}) =>
  addSilence(store, { id, seconds, coversDown }, 'admin', at);

const idsIn = async (store: MemoryStore, at = now): Promise<string[]> =>
  (await readSilences(store, at)).map(({ id }) => id).sort();

t.test('a silence covers one problem, at its level, until it expires', async (t) => {
  const store = new MemoryStore();
  await Promise.all([add(store, 'space/a'), add(store, 'node/a', { coversDown: true })]);
  const silences = await readSilences(store, now);
  const hides = (id: string, level: string): boolean =>
    splitSilenced([{ id, level } as never], silences).problems.length === 0;
  t.ok(hides('space/a', 'will-break'));
  t.notOk(hides('space/a', 'down'), 'a warning that has become an outage');
  t.ok(hides('node/a', 'down'));
  t.notOk(hides('node/ab', 'down'));
  t.strictSame(await idsIn(store, now + hourMs), []);
});

t.test("a lost node's silence covers the applications that are down with it, and no other", async (t) => {
  const [db, web] = ['db', 'web'].map((name) => ({ kind: 'Deployment', namespace: 'shop', name }));
  const all = [
    { id: 'node/a', level: 'down', staysDown: [db] },
    ...[db, web].map((object) => ({ id: object!.name, level: 'down', object, mayFollowLostNode: true })),
  ];
  const { problems } = splitSilenced(all as never, [{ id: 'node/a', coversDown: true } as never]);
  t.strictSame(
    problems.map(({ id }) => id),
    ['web'],
  );
});

t.test('a silence is replaced by the next, and can be ended once', async (t) => {
  const store = new MemoryStore();
  await add(store, 'a');
  await add(store, 'a', { seconds: 366n * 86_400n });
  t.strictSame(await idsIn(store), ['a']);
  t.strictSame(await idsIn(store, now + 365 * 24 * hourMs), ['a']);
  await endSilence(store, 'a', now);
  t.strictSame(await idsIn(store), []);
  await t.rejects(endSilence(store, 'a', now), /"a" is not silenced/);
});

t.test('silences are bounded in time, size and number', async (t) => {
  const store = new MemoryStore();
  for (const seconds of [0n, -1n, 367n * 86_400n]) await t.rejects(add(store, 'a', { seconds }), /from 1s to 366d/);
  for (const id of ['', 'a b', '\x1b[2J', 'a'.repeat(601)]) await t.rejects(add(store, id), /not the ID of a problem/);
  for (let index = 0; index < 200; index++) await add(store, `p${index}`);
  await t.rejects(add(store, 'more'), /200 problems are silenced already/);
  await add(store, 'more', { at: now + hourMs });
  t.strictSame(await idsIn(store), ['more'], 'expired ones make room');
  t.strictSame(await idsIn(store, now - 400 * 24 * hourMs), [], 'a wrong clock makes no endless one');
});
