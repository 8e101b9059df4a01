import * as fc from 'fast-check';
import t from 'tap';
import { containerEvents } from './kubelet-events.ts';
import { podMarks } from './pod-marks.ts';
import { stepsOf } from './steps.ts';

const began = Date.parse('2026-03-02T10:00:00Z');
const iso = (ms: number) => new Date(began + ms).toISOString();

function traceWithNodeClock(skewMs: number) {
  const spec = { containers: [{ name: 'web', image: 'web' }] };
  const bound = { ...spec, nodeName: 'a' };
  const sandbox = { type: 'PodReadyToStartContainers', status: 'True' };
  const startTime = iso(skewMs);
  const containerStatuses = [{ name: 'web', state: { running: { startedAt: startTime } } }];
  const revisions = Object.entries({
    0: { spec },
    10: { spec: bound },
    20: { spec: bound, status: { startTime } },
    300: { spec: bound, status: { startTime, conditions: [sandbox] } },
    5210: {
      spec: bound,
      status: { startTime, containerStatuses, conditions: [sandbox, { type: 'Ready', status: 'True' }] },
    },
  }).map(([ms, pod]) => ({ time: iso(Number(ms)), isTimeExact: true, object: { metadata: { name: 'web' }, ...pod } }));
  const events = Object.entries({ Pulling: 300, Pulled: 5000, Started: 5200 }).map(([reason, ms]) => ({
    metadata: {
      name: `web.${(BigInt(began + ms + skewMs) * 1_000_000n + 7n).toString(16)}`,
      creationTimestamp: iso(ms),
    },
    involvedObject: { fieldPath: 'spec.containers{web}' },
    reason,
    firstTimestamp: `${iso(ms + skewMs).slice(0, 19)}Z`,
  }));
  const notes = new Set<string>();
  const marks = podMarks({ pod: revisions.at(-1)!.object, revisions }, containerEvents(events), began + 9000, notes);
  return {
    took: Object.fromEntries(stepsOf(marks, began + 9000).steps.map(({ step, tookMs }) => [step, tookMs])),
    notes: [...notes],
  };
}

t.test("a node's wrong clock is told, and changes no step's time", async (t) => {
  const took = { create: undefined, schedule: 10, admit: 10, sandbox: 280, pull: 4700, start: 200, ready: 10 };
  t.same(traceWithNodeClock(0), { took, notes: [] });
  t.same(traceWithNodeClock(60_000), {
    took,
    notes: ['the clock of node a is about 1m0s ahead; its times are corrected'],
  });
  t.same(traceWithNodeClock(-2000), {
    took,
    notes: ['the clock of node a is about 2s behind; its times are corrected'],
  });
});

t.test('whatever the clocks say, no step takes less than no time, and only the last waits', async (t) => {
  const instant = fc.record({ at: fc.nat(10_000), precision: fc.constantFrom('millisecond', 'upperBound', 'second') });
  const mark = fc.record({ end: fc.oneof(instant, fc.constantFrom('unknown', undefined)), isReported: fc.boolean() });
  await fc.assert(
    fc.property(fc.array(mark), fc.nat(10_000), (marks, now) =>
      stepsOf(marks, now).steps.every(
        ({ tookMs = 0, state }, index, all) => tookMs >= 0 && (state === 'done' || index === all.length - 1),
      ),
    ),
  );
  const at = (ms: number) => ({ end: { at: ms, precision: 'millisecond' } });
  t.equal(stepsOf([at(5000), at(1000)], 9000).isClockWrong, true);
  t.equal(stepsOf([at(1001), at(1000)], 9000).isClockWrong, false);
});
