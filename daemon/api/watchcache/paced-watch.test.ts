import { mock } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import t from 'tap';
import { PacedWatch } from './paced-watch.ts';

let now = 0;
mock.method(performance, 'now', () => now);

const eventsAt = (revisions: number[], bytes = 1) =>
  revisions.map((modRevision) => ({
    type: 'put',
    kv: { key: Buffer.from('k'), value: Buffer.alloc(bytes), modRevision },
  }));
const upTo = (count: number, from = 1) => Array.from({ length: count }, (_, index) => from + index);

/** Each delivery takes `costMs`. */
function watched(costMs: number, onEvents = () => {}) {
  const seen: { revisions: number[]; revision: number }[] = [];
  const errors: unknown[] = [];
  const behind: boolean[] = [];
  const watch = new PacedWatch({
    onEvents: (events, revision) => {
      now += costMs;
      seen.push({ revisions: events.map(({ kv }) => kv.modRevision), revision });
      onEvents();
    },
    onProgress: (revision) => seen.push({ revisions: [], revision }),
    onBehind: (isBehind) => behind.push(isBehind),
    onError: (error) => errors.push(error),
  });
  const drained = async () => {
    for (let turn = 0; turn < 50; turn++) await nextTurn();
  };
  return { watch, seen, errors, behind, drained };
}

t.test('wake-ups in a row leave the event loop its turn, and progress waits for the events before it', async (t) => {
  const { watch, seen, behind, drained } = watched(10);
  for (const revision of upTo(10)) watch.push(eventsAt(Array(16).fill(revision)), revision);
  watch.push([], 12);
  t.equal(seen.length, 3);
  t.same(behind, [true]);
  await drained();
  t.equal(behind.at(-1), false);
  t.same(
    seen.map(({ revision }) => revision),
    [...upTo(10), 12],
  );
});

t.test('a large delivery is split between revisions, and claims no revision early', async (t) => {
  const { watch, seen, drained } = watched(30);
  const revisions = [...upTo(30), ...Array(10).fill(31), ...upTo(40, 32)];
  watch.push(eventsAt(revisions), 99);
  t.equal(seen.length, 1);
  await drained();
  t.same(
    seen.flatMap((chunk) => chunk.revisions),
    revisions,
  );
  t.same(
    seen.map(({ revision }) => revision),
    [31, 63, 99],
  );
});

t.test('a few events never wait, and a writer can wait for many', async (t) => {
  const { watch, seen } = watched(30);
  for (const revision of upTo(5)) watch.push(eventsAt([revision]), revision);
  t.equal(seen.length, 5);
  t.equal(watch.backlog(), undefined);
  watch.push(eventsAt(upTo(100, 6)), 105);
  await watch.backlog();
  t.equal(seen.at(-1).revision, 105);
  watch.push(eventsAt(upTo(100, 106)), 205);
  const dropped = watch.backlog();
  watch.stop();
  await t.resolves(dropped);
});

t.test('the backlog is bounded in bytes', async (t) => {
  const { watch, seen } = watched(30);
  for (const revision of upTo(20)) watch.push(eventsAt(Array(32).fill(revision), 2 ** 15), revision);
  t.equal(seen.length, 13);
});

t.test('nothing follows a stop or an exception', async (t) => {
  const stopped = watched(30);
  stopped.watch.push(eventsAt(upTo(100)), 100);
  stopped.watch.stop();
  stopped.watch.push(eventsAt([101]), 101);
  await stopped.drained();
  t.equal(stopped.seen.length, 1);
  t.notOk(stopped.behind.at(-1));

  const failing = watched(30, () => {
    if (failing.seen.length === 2) throw new Error('broken');
  });
  failing.watch.push(eventsAt(upTo(100)), 100);
  await failing.drained();
  t.equal(failing.seen.length, 2);
  t.match(failing.errors, [{ message: 'broken' }]);
});

t.test('an exception in an immediate delivery is reported like a later one', async (t) => {
  for (const [name, failsAt, bytes] of [
    ['when idle', 1, 1],
    ['beyond the backlog', 2, 2 ** 18],
  ] as const) {
    const { watch, seen, errors, drained } = watched(30, () => {
      if (seen.length === failsAt) throw new Error('broken');
    });
    t.doesNotThrow(() => watch.push(eventsAt(upTo(100), bytes), 100), name);
    t.match(errors, [{ message: 'broken' }]);
    watch.push(eventsAt([101]), 101);
    await drained();
    t.equal(seen.length, failsAt);
  }
});
