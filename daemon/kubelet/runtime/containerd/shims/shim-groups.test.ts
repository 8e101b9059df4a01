import { setImmediate as nextTurn } from 'node:timers/promises';
import t from 'tap';
import { ManualClock } from '../../../../lib/testing/manual-clock.ts';
import { annotations } from '../../../container/labels.ts';
import { answerValidMs, maxPodsPerShim, stuckAfterMs, withSharedShims } from './shim-groups.ts';

/** A runtime whose starts end when the test says so. */
function heldRuntime() {
  const clock = new ManualClock();
  const starts = [];
  const stopped = [];
  const removed = [];
  /** `pid` is that of the shim that new sandboxes get. */
  const shim = { pid: 1, isRunning: true, answers: true, pins: 0, canBePinned: true };
  const warnings: string[] = [];
  const runtime = withSharedShims(
    {
      runPodSandbox: (config) =>
        new Promise((resolve, reject) => {
          const id = `sandbox-${starts.length}`;
          starts.push({ id, group: config.annotations[annotations.shimGroup], finish: () => resolve(id), reject });
        }),
      stopPodSandbox: async (id) => void stopped.push(id),
      removePodSandbox: async (id) => void removed.push(id),
    },
    {
      of: (id) => ({ pid: shim.pid, startTime: '', address: starts.find((one) => one.id === id).group, version: 3 }),
      isRunning: () => shim.isRunning,
      answers: async () => shim.answers,
      async whilePinned(_shim, join) {
        if (!shim.canBePinned) throw new Error('mount: permission denied');
        shim.pins++;
        return join().finally(() => shim.pins--);
      },
    },
    clock,
    { warn: ({ err }) => warnings.push(err.message) },
  );
  const begin = (namespace = 'a', mayShareShim = true) =>
    runtime.runPodSandbox({ metadata: { namespace }, annotations: {} }, '', { mayShareShim });
  async function start(...args) {
    const running = begin(...args);
    await nextTurn();
    starts.at(-1).finish();
    await running;
    return starts.at(-1);
  }
  return { runtime, clock, starts, stopped, removed, shim, begin, start, warnings };
}

t.test('a group has a bounded number of pods, all of one namespace', async (t) => {
  const { start } = heldRuntime();
  const { group } = await start();
  t.not((await start('b')).group, group);
  t.equal((await start('a', false)).group, undefined);
  for (let pods = 1; pods < maxPodsPerShim; pods++) t.equal((await start()).group, group);
  t.not((await start()).group, group);
});

t.test('pods wait for the first of their group, and start a new group if it fails', async (t) => {
  const { starts, begin } = heldRuntime();
  const [first] = [begin(), begin(), begin()];
  await nextTurn();
  t.equal(starts.length, 1);

  starts[0].reject(new Error('no network'));
  await t.rejects(first, /no network/);
  await nextTurn();
  t.equal(starts.length, 2);
  t.not(starts[1].group, starts[0].group);

  starts[1].finish();
  await nextTurn();
  t.equal(starts[2].group, starts[1].group);
});

t.test('the last pod of a shim stops only when no other is connecting to it', async (t) => {
  const { runtime, starts, stopped, begin, start } = heldRuntime();
  const first = await start();
  void begin();
  const stopping = runtime.stopPodSandbox(first.id);
  await nextTurn();
  t.strictSame(stopped, []);

  starts[1].finish();
  await stopping;
  await runtime.stopPodSandbox(starts[1].id);
  t.not((await start()).group, first.group, 'the ID of a shim that has ended is not used again');
});

t.test('a stuck shim gets no new pod, and holds up no stop', async (t) => {
  const { runtime, clock, stopped, begin, start } = heldRuntime();
  const first = await start();
  void begin();
  const stopping = runtime.stopPodSandbox(first.id);
  await clock.advance(stuckAfterMs);
  await stopping;
  t.strictSame(stopped, [first.id]);
  t.not((await start()).group, first.group);
});

t.test('the group of a shim that has died or does not answer gets no new pod', async (t) => {
  const { clock, shim, start } = heldRuntime();
  const first = await start();
  shim.isRunning = false;
  const second = await start();
  t.not(second.group, first.group);

  shim.isRunning = true;
  await clock.advance(answerValidMs);
  t.equal((await start()).group, second.group);
  shim.answers = false;
  await clock.advance(answerValidMs);
  t.notOk([first.group, second.group].includes((await start()).group));
});

t.test("a shim's socket is pinned while a sandbox joins", async (t) => {
  const { starts, shim, begin, start } = heldRuntime();
  await start();
  const second = begin();
  await nextTurn();
  t.equal(shim.pins, 1);
  starts[1].finish();
  await second;
  t.equal(shim.pins, 0);
});

t.test("a sandbox gets its own shim if the host does not let the group's socket be pinned", async (t) => {
  const { shim, start, warnings } = heldRuntime();
  const first = await start();
  shim.canBePinned = false;
  t.not((await start()).group, first.group);
  t.same(warnings, ['mount: permission denied']);
});

t.test("a sandbox that has started another shim on its group's socket is removed", async (t) => {
  const { starts, removed, shim, begin, start } = heldRuntime();
  const first = await start();
  const second = begin();
  await nextTurn();
  shim.pid = 2;
  starts[1].finish();
  await t.rejects(second, /shim \(process 1\) went away/);
  t.strictSame(removed, [starts[1].id]);
  t.not((await start()).group, first.group);
});
