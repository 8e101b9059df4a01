import * as fc from 'fast-check';
import t from 'tap';
import type { Asking, Flow, FlowCounts } from './flow.ts';
import { PriorityLevel, type SeatPool } from './priority-level.ts';

function levelOf(pool: SeatPool, name: string, shares: number, lendablePercent: number, total: number): PriorityLevel {
  const queuing = { queues: 16, handSize: 4, queueLengthLimit: 50 };
  const limited = {
    nominalConcurrencyShares: shares,
    lendablePercent,
    limitResponse: { type: 'Queue', queuing },
  };
  return new PriorityLevel({ metadata: { name }, spec: { type: 'Limited', limited } }, pool, total);
}

const flowOf = (level: PriorityLevel, schemaName = 's'): Flow => ({
  schemaName,
  schemaUid: '',
  distinguish: 'ByUser',
  level,
  counts: {} as FlowCounts,
});

t.test('idle seats are lent, and what a level keeps for itself is always there for it', async (t) => {
  const pool = { limit: 10, committed: 0 };
  const small = levelOf(pool, 'small', 1, 0, 2);
  const generous = levelOf(pool, 'generous', 1, 60, 2);
  t.same([small.nominalSeats, generous.nominalSeats, generous.lowerSeats], [5, 5, 2]);
  const taken = Array.from({ length: 10 }, () => small.tryEnter(1)).filter(Boolean).length;
  t.equal(taken, 8, 'its own five and three of the other');
  t.same([generous.tryEnter(1), generous.tryEnter(1), generous.tryEnter(1)], [true, true, false]);
  small.leave(1);
  t.equal(generous.tryEnter(1), true);
});

t.test('who asks little does not wait behind who asks much', async (t) => {
  const level = levelOf({ limit: 1, committed: 0 }, 'l', 1, 0, 1);
  const order: string[] = [];
  t.ok(level.tryEnter(1));
  const wait = (distinguisher: string) => {
    const queue = level.enqueue({
      flow: flowOf(level),
      distinguisher,
      seats: 1,
      arrived: 0,
      asking: {} as Asking,
      start: () => order.push(distinguisher),
    });
    t.ok(queue);
    return queue!;
  };
  const busy = Array.from({ length: 40 }, () => wait('busy'));
  const calm = wait('calm');
  for (let i = 0; i < 41; i++) {
    level.leave(1);
    level.dispatch();
    level.settle(order.at(-1) === 'calm' ? calm : busy[0]!, 1, 0.003);
  }
  t.equal(order.length, 41);
  t.ok(order.indexOf('calm') < 15, `served as number ${order.indexOf('calm') + 1} of 41`);
  t.equal(level.waiting, 0);
});

t.test('never more seats than there are, and none is lost', async () => {
  const step = fc.record({ level: fc.nat(2), leaves: fc.boolean() });
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 200 }), (steps) => {
      const pool = { limit: 12, committed: 0 };
      const levels = [levelOf(pool, 'a', 1, 50, 4), levelOf(pool, 'b', 2, 100, 4), levelOf(pool, 'c', 1, 0, 4)];
      const kept = pool.committed;
      const held: PriorityLevel[] = [];
      for (const { level, leaves } of steps) {
        if (leaves) held.shift()?.leave(1);
        else if (levels[level]!.tryEnter(1)) held.push(levels[level]!);
        // An idle level always gets one, if it had lent all it has.
        if (held.length > pool.limit + 1) return false;
      }
      for (const level of held) level.leave(1);
      return levels.every(({ seatsInUse }) => seatsInUse === 0) && pool.committed === kept;
    }),
  );
});
