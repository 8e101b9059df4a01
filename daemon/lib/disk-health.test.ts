import { setImmediate as turn } from 'node:timers/promises';
import t from 'tap';
import { DiskHealth } from './disk-health.ts';

function setUp() {
  const state = { ms: 0, writes: 0, end: undefined };
  const write = () => {
    state.writes++;
    return new Promise((resolve, reject) => {
      state.end = (error) => (error ? reject(new Error(error)) : resolve());
    });
  };
  const health = new DiskHealth(write, () => state.ms);
  const faultAfter = async (ms, error) => {
    state.ms += 15_000;
    health.check();
    state.ms += ms;
    state.end(error);
    await turn();
    return health.fault;
  };
  return { state, health, faultAfter };
}

t.test('only slow writes in a row make a slow disk, and one fast write ends that', async (t) => {
  const { faultAfter } = setUp();
  for (const ms of [5000, 5000, 5000, 10, 5000, 5000, 5000]) t.equal(await faultAfter(ms), undefined);
  t.match(await faultAfter(1500), 'is slow');
  t.equal(await faultAfter(10), undefined);
});

t.test("only a disk's own errors are faults", async (t) => {
  const { faultAfter } = setUp();
  t.equal(await faultAfter(1, 'EROFS: read-only file system, futime'), 'is read-only');
  t.equal(await faultAfter(1, "sync: error syncing '/mnt': Input/output error"), 'fails with I/O errors');
  t.equal(await faultAfter(1, "touch: setting times of '/mnt': Permission denied"), undefined);
});

t.test('a hung disk gets no second write, and a healthy one few', async (t) => {
  const { state, health, faultAfter } = setUp();
  await faultAfter(1);
  health.check();
  t.equal(state.writes, 1);
  for (; state.ms < 60_000; state.ms += 5000) health.check();
  t.strictSame([health.fault, state.writes], ['hangs', 2]);
  t.match(await faultAfter(0), 'is slow', 'the end of the hung write does not end the fault');
  t.equal(await faultAfter(0), undefined);
});
