import t from 'tap';
import { countersOf, DiskActivity } from './disk-activity.ts';

/** A disk that gets a test write every 15 s while it counts as in use. Each one is written back 30 s later. */
function watchedDisk() {
  const counters = { requests: 0, inFlight: 0, mountOptions: 'rw' };
  const writes = [];
  let now = 0;
  const activity = new DiskActivity(
    () => ({ ...counters }),
    () => now,
  );
  /** Returns the number of test writes in that time. */
  function pass(seconds) {
    const before = writes.length;
    for (const end = now + seconds * 1000; now < end; now += 5000) {
      if (writes.includes(now - 30_000)) counters.requests += 2;
      if (!activity.isInUse() || now % 15_000 !== 0) continue;
      writes.push(now);
      counters.requests += 3;
    }
    return writes.length - before;
  }
  return { counters, pass };
}

t.test('test writes do not keep an unused disk awake', async (t) => {
  const { pass } = watchedDisk();
  t.equal(pass(120), 8, 'a disk is checked at first');
  t.equal(pass(86_400), 0);
});

const uses = {
  'one request': { change: (counters) => counters.requests++, quietSeconds: 600 },
  'a request that hangs': { change: (counters) => counters.inFlight++, quietSeconds: 130 },
  'a remount': { change: (counters) => (counters.mountOptions = 'ro'), quietSeconds: 130 },
  'many requests during the write-back': { change: (counters) => (counters.requests += 100), quietSeconds: 130 },
};
for (const [use, { change, quietSeconds }] of Object.entries(uses))
  t.test(`${use} starts the checks again`, async (t) => {
    const { counters, pass } = watchedDisk();
    pass(quietSeconds);
    change(counters);
    t.equal(pass(15), 1);
  });

t.test('storage without counters is always checked', async (t) => {
  t.equal(countersOf('server:/export'), undefined);
  t.equal(countersOf('/dev/no-such-disk'), undefined);
  let now = 0;
  const activity = new DiskActivity(
    () => undefined,
    () => now,
  );
  now = 86_400_000;
  t.equal(activity.isInUse(), true);
});
