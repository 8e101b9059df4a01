import t from 'tap';
import type { HashAnswer } from '../../../proto/generated/raft/messages.ts';
import { createLogger } from '../../lib/logger.ts';
import { CorruptionCheck, whoDiffers } from './corruption-check.ts';

t.test('who differs is who is not with the majority', async (t) => {
  const cases: [hashes: number[], differing: number[]][] = [
    [[7], []],
    [[7, 7, 7], []],
    [[7, 8, 7], [2]],
    [
      [8, 7, 7, 7, 9],
      [1, 5],
    ],
    [[7, 8], [0]],
    [[7, 8, 9], [0]],
  ];
  for (const [hashes, differing] of cases) {
    t.same(whoDiffers(new Map(hashes.map((hash, index) => [index + 1, hash]))), differing, hashes.join());
  }
});

t.test('only what can be compared is compared', async (t) => {
  const alarms: number[] = [];
  const answers: Record<number, HashAnswer | Error> = {
    1: { hash: 7, compactRevision: 5n },
    2: { hash: 8, compactRevision: 6n },
    3: new Error('it is behind'),
    4: { hash: 7, compactRevision: 5n },
  };
  const check = new CorruptionCheck({
    interval: 3_600_000,
    self: 1,
    others: () => [2, 3, 4],
    leads: () => true,
    revision: () => 10,
    hashOf: async (member, revision) => {
      t.equal(revision, 10);
      const answer = answers[member]!;
      if (answer instanceof Error) throw answer;
      return answer;
    },
    raiseAlarm: (member) => alarms.push(member),
    logger: createLogger('test', 'silent'),
  });
  t.teardown(() => check.stop());
  await check.check();
  t.same(alarms, []);
  answers[2] = { hash: 8, compactRevision: 5n };
  await check.check();
  t.same(alarms, [2]);
});
