import { setImmediate } from 'node:timers/promises';
import * as fc from 'fast-check';
import t from 'tap';
import { apiError } from '../apimachinery/api-error.ts';
import { storageLimitCause } from '../apimachinery/balsa/storage-limit-error.ts';
import { eventually } from '../lib/testing/eventually.ts';
import { ManualClock } from '../lib/testing/manual-clock.ts';
import { limitedRecordingLogger } from '../lib/testing/recording-logger.ts';
import { createWorkQueue } from './work-queue.ts';

/** Lets everything that is ready to run do so. */
const turn = async () => {
  for (let i = 0; i < 3; i++) await setImmediate();
};

function queueFor(t, options = {}) {
  const clock = new ManualClock();
  const queue = createWorkQueue('test', { clock, ...options });
  t.teardown(() => queue.shutDown());
  return { queue, clock };
}

t.test("a namespace's backlog delays another namespace's key by one turn", async (t) => {
  const { queue } = queueFor(t);
  for (const key of ['a/1', 'a/2', 'a/3', 'b/1', 'node-1', 'node-2', 'b/2']) queue.add(key);
  const handled: string[] = [];
  queue.run(async (key) => void handled.push(key), 1);
  await eventually('all keys', () => handled.length === 7);
  t.same(handled, ['a/1', 'b/1', 'node-1', 'a/2', 'b/2', 'node-2', 'a/3']);
});

t.test('a namespace whose reconciles hang leaves workers to the others', async (t) => {
  const { queue } = queueFor(t, { workersPerNamespace: 2, namespaceOf: (key) => key[0] });
  const running = new Map<string, () => void>();
  queue.run((key) => new Promise<void>((end) => running.set(key, end)), 3);
  for (const key of ['a1', 'a2', 'a3', 'b1']) queue.add(key);
  await turn();
  t.same([...running.keys()], ['a1', 'a2', 'b1']);
  running.get('b1')();
  await turn();
  t.notOk(running.has('a3'), 'the last worker stays free');
  running.get('a1')();
  await eventually('the next key of the namespace', () => running.has('a3'));
  for (const end of running.values()) end();
});

t.test('many additions before a key is handled count as one', async (t) => {
  const { queue } = queueFor(t);
  queue.add('a');
  queue.add('b');
  queue.add('a');
  t.equal(queue.length, 2);
  const handled: string[] = [];
  queue.run(async (key) => void handled.push(key), 1);
  await turn();
  t.same(handled, ['a', 'b']);
  t.throws(() => queue.run(async () => {}, 1), /already runs/);
  await queue.shutDown();
  queue.add('c');
  t.equal(queue.length, 0);
});

t.test('a key added while it is handled is handled once more, never twice at a time', async (t) => {
  const { queue } = queueFor(t);
  const releases: (() => void)[] = [];
  let active = 0;
  let most = 0;
  queue.run(async () => {
    most = Math.max(most, ++active);
    await new Promise<void>((resolve) => releases.push(resolve));
    active--;
  }, 4);
  queue.add('a');
  await turn();
  queue.add('a');
  queue.add('a');
  await turn();
  t.equal(releases.length, 1);
  releases[0]!();
  await turn();
  t.equal(releases.length, 2);
  releases[1]!();
  await turn();
  t.equal(releases.length, 2);
  t.equal(most, 1);
});

t.test('failures come back with growing delays until success', async (t) => {
  const { queue, clock } = queueFor(t);
  let runs = 0;
  queue.run(async () => {
    if (++runs < 4) {
      throw new Error('not yet');
    }
  }, 1);
  queue.add('a');
  await turn();
  for (const delay of [5, 10, 20]) {
    const before = runs;
    clock.advance(delay - 1);
    await turn();
    t.equal(runs, before, `waits ${delay} ms`);
    clock.advance(1);
    await turn();
    t.equal(runs, before + 1);
  }
  t.equal(queue.failures('a'), 0);
  t.equal(clock.pending, 0);
});

t.test('a reconcile that asks for a retry itself keeps its failures', async (t) => {
  const { queue, clock } = queueFor(t);
  queue.run(async (key) => queue.addRateLimited(key), 1);
  queue.add('a');
  await turn();
  clock.advance(5);
  await turn();
  t.equal(queue.failures('a'), 2);
  queue.forget('a');
  t.equal(queue.failures('a'), 0);
  await queue.shutDown();
  t.equal(clock.pending, 0);
});

t.test('the earliest delay of a key wins', async (t) => {
  const { queue, clock } = queueFor(t);
  queue.addAfter('a', 100);
  queue.addAfter('a', 50);
  queue.addAfter('a', 70);
  queue.addAfter('b', 0);
  t.equal(queue.length, 1);
  clock.advance(50);
  t.equal(queue.length, 2);
  t.equal(clock.pending, 0);
});

t.test('shutting down waits for what runs', async (t) => {
  const { queue } = queueFor(t);
  let release: () => void = () => {};
  queue.run(() => new Promise<void>((resolve) => (release = resolve)), 1);
  queue.add('a');
  queue.add('b');
  await turn();
  let done = false;
  const closing = queue.shutDown().then(() => {
    done = true;
  });
  await turn();
  t.equal(done, false);
  release();
  await closing;
  t.equal(queue.length, 0);
});

t.test('every key added is handled after its last addition', async () => {
  await fc.assert(
    fc.property(fc.array(fc.nat(5), { maxLength: 50 }), fc.integer({ min: 1, max: 3 }), async (keys, workers) => {
      const queue = createWorkQueue('test');
      const version = new Map<string, number>();
      const seen = new Map<string, number>();
      queue.run(async (key) => {
        const at = version.get(key)!;
        await undefined;
        seen.set(key, at);
      }, workers);
      for (const [i, key] of keys.entries()) {
        version.set(String(key), i);
        queue.add(String(key));
        if (i % 3 === 0) {
          await undefined;
        }
      }
      while (queue.length > 0) {
        await turn();
      }
      await turn();
      await queue.shutDown();
      return [...version].every(([key, at]) => seen.get(key) === at);
    }),
    { numRuns: 50 },
  );
});

t.test('a key that the storage limit has refused rests, however often it is added', async (t) => {
  const { queue, clock } = queueFor(t);
  let attempts = 0;
  queue.run(async (key) => {
    attempts++;
    queue.add(key);
    throw apiError('Forbidden', 'full', { causes: [{ reason: storageLimitCause }] });
  }, 1);
  for (let second = 0; second < 60; second++) {
    queue.add('a');
    await turn();
    clock.advance(1000);
  }
  t.equal(attempts, 7, 'after 0, 1, 3, 7, 15, 30 and 45 s');
  await turn();
  await queue.shutDown();
  t.equal(clock.pending, 0);
});

async function failingQueue(t, error) {
  const clock = new ManualClock();
  const { logger, lines } = limitedRecordingLogger(clock);
  const queue = createWorkQueue('test', { logger, clock, baseDelayMs: 60_000 });
  t.teardown(() => queue.shutDown());
  let failures = 0;
  queue.run(async () => {
    failures++;
    throw error;
  }, 1);
  const failed = async (count) => {
    while (failures < count) await turn();
    await turn();
  };
  for (let i = 0; i < 50; i++) queue.add(`key-${i}`);
  await failed(50);
  return { clock, lines, failed };
}

t.test('many failing keys cost thirty lines a minute, and the rest is counted', async (t) => {
  const { clock, lines, failed } = await failingQueue(t, new Error('broken'));
  t.equal(lines.length, 30);
  clock.advance(60_000);
  await failed(100);
  t.equal(lines.length, 61);
  t.match(lines[30], { msg: 'reconcile failed', suppressed: 20 });
});

t.test('a namespace that is being deleted causes no warning', async (t) => {
  for (const error of [
    apiError('Forbidden', 'being terminated', { causes: [{ reason: 'NamespaceTerminating' }] }),
    apiError('NotFound', 'replicasets.apps "web" not found'),
  ]) {
    t.same((await failingQueue(t, error)).lines, []);
  }
});

t.test('batched additions wait only while the thread is saturated', async (t) => {
  const background = { isSaturated: false, turn: async () => {} };
  const { queue, clock } = queueFor(t, { background });
  let runs = 0;
  queue.run(async () => void runs++, 1);
  queue.addBatched('a');
  await turn();
  t.equal(runs, 1);
  background.isSaturated = true;
  for (let i = 0; i < 9; i++) {
    queue.addBatched('a');
    clock.advance(100);
    await turn();
  }
  t.equal(runs, 1);
  clock.advance(100);
  await turn();
  t.equal(runs, 2, 'later additions do not put it off');
});

t.test('a reconcile waits for its time slice, and covers what was added meanwhile', async (t) => {
  const slices: (() => void)[] = [];
  const background = { isSaturated: false, turn: () => new Promise<void>((resolve) => slices.push(resolve)) };
  const { queue } = queueFor(t, { background });
  let runs = 0;
  queue.run(async () => void runs++, 1);
  queue.add('a');
  await turn();
  queue.add('a');
  t.equal(runs, 0);
  slices[0]!();
  await turn();
  t.same([runs, slices.length], [1, 1]);
});
