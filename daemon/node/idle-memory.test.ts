import { setImmediate } from 'node:timers/promises';
import t from 'tap';
import { createLogger } from '../lib/logger.ts';
import { ManualClock } from '../lib/testing/manual-clock.ts';
import { ownMemory, releaseIdleMemory, releaseScarceMemory } from './idle-memory.ts';

t.test('memory is released after a burst, and at no other time', async (t) => {
  const clock = new ManualClock();
  const done = { collect: 0, trim: 0 };
  let cpuMs = 0;
  let heapMib = 40;
  const memory = {
    cpuMs: () => cpuMs,
    heap: () => ({ usedBytes: heapMib * 2 ** 20, residentBytes: heapMib * 2 ** 20 }),
    collect: async () => void done.collect++,
    trim: async () => void done.trim++,
  };
  releaseIdleMemory(createLogger('test', 'silent'), memory, clock);
  const run = async (minutes: number, cpuShare: number, mib: number) => {
    Object.assign(done, { collect: 0, trim: 0 });
    heapMib = mib;
    for (let check = 0; check < minutes * 6; check++) {
      cpuMs += cpuShare * 10_000;
      clock.advance(10_000);
      await setImmediate();
    }
    return done;
  };
  t.match(await run(3, 0.01, 45), { collect: 1 }, 'after the start');
  await run(1, 0.5, 45);
  t.same(await run(3, 0.01, 45), { collect: 0, trim: 18 }, 'a small heap');
  t.same(await run(3, 0.5, 200), { collect: 0, trim: 0 }, 'under load');
  t.match(await run(2, 0.01, 200), { collect: 2 }, 'after the load');
  t.match(await run(10, 0.01, 200), { collect: 0 }, 'what is left is in use');
  await run(1, 0.5, 3000);
  t.match(await run(3, 0.01, 3000), { collect: 0 }, 'a heap whose collection would be a long pause');
});

t.test('a small host that runs short gets memory back during a burst', async (t) => {
  const mib = 2 ** 20;
  const collections = async (hostMib: number, availableMib: number, growthMib: number): Promise<number> => {
    const clock = new ManualClock();
    let [residentMib, count] = [150, 0];
    const memory = {
      heap: () => ({ usedBytes: 50 * mib }),
      residentBytes: () => residentMib * mib,
      hostBytes: () => hostMib * mib,
      availableBytes: () => availableMib * mib,
      collect: async () => void count++,
      async trim() {},
    };
    releaseScarceMemory(createLogger('test', 'silent'), memory, clock);
    residentMib += growthMib;
    for (let second = 0; second < 10; second++) {
      clock.advance(1000);
      await setImmediate();
    }
    return count;
  };
  t.equal(await collections(512, 150, 50), 1, 'once, as what is left is in use');
  t.equal(await collections(512, 300, 50), 0, 'there is room');
  t.equal(await collections(512, 150, 5), 0, 'the pods have taken it');
  t.equal(await collections(8192, 150, 50), 0, 'a large host');
});

t.test('collecting shrinks the real heap', async (t) => {
  const burst = Array.from({ length: 64 }, () => new Array(1 << 17).fill(1.5));
  const before = ownMemory.heap().residentBytes;
  burst.length = 0;
  await ownMemory.collect();
  await ownMemory.trim();
  t.ok(before - ownMemory.heap().residentBytes > 32 << 20);
});
