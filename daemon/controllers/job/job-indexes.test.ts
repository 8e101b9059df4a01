import * as fc from 'fast-check';
import t from 'tap';
import { pod } from '../../apimachinery/testing/objects.ts';
import type { Job } from '../../apimachinery/types/batch-v1.ts';
import type { Pod } from '../../apimachinery/types/core-v1.ts';
import { JobBackoff } from './job-backoff.ts';
import { firstPendingIndexes, formatIndexes, parseIndexes } from './job-indexes.ts';
import { trackingFinalizer, viewJob } from './job-view.ts';
import { matchFailurePolicy } from './pod-failure-policy.ts';
import { matchSuccessPolicy } from './success-policy.ts';

function remainingBackoffMs(failed: readonly Pod[], succeeded: readonly Pod[], now: Date): number {
  const backoff = new JobBackoff();
  const inPhase = (phase: string) => (pod: Pod, index: number) => ({
    ...pod,
    metadata: { uid: phase + index },
    status: { ...pod.status, phase },
  });
  backoff.observe([...failed.map(inPhase('Failed')), ...succeeded.map(inPhase('Succeeded'))], now);
  return backoff.remainingMs(now);
}

t.test('property: indexes survive being written and read', async (t) => {
  t.equal(formatIndexes([5, 1, 2, 4, 7, 9, 8]), '1,2,4,5,7-9');
  t.same([...parseIndexes('1,3-5,junk,9-', 5)], [1, 3, 4]);
  await fc.assert(
    fc.property(fc.uniqueArray(fc.nat(200)), (indexes) => {
      const read = parseIndexes(formatIndexes(indexes), 201);
      return read.size === indexes.length && indexes.every((index) => read.has(index));
    }),
  );
  t.same(firstPendingIndexes(6, 3, [new Set([0, 2]), new Set([3])]), [1, 4, 5]);
});

t.test('an index that has succeeded is not failed by a second pod of it', async (t) => {
  const podOf = (name: string, index: number, phase: string): Pod => {
    const annotations = { 'batch.kubernetes.io/job-completion-index': String(index) };
    return pod(name, {}, { uid: name, finalizers: [trackingFinalizer], annotations }, { phase });
  };
  const job: Job = {
    metadata: { name: 'work' },
    spec: {
      completionMode: 'Indexed',
      completions: 2,
      backoffLimitPerIndex: 0,
      template: { spec: { containers: [] } },
    },
  };
  const pods = [podOf('a', 0, 'Succeeded'), podOf('b', 0, 'Failed'), podOf('c', 1, 'Failed')];
  const view = viewJob(job, pods, new Set());
  t.same([...view.succeededIndexes], [0]);
  t.same([...(view.failedIndexes ?? [])], [1]);
});

t.test('failures back off from the last success on, and no further than ten minutes', async (t) => {
  const now = new Date('2026-01-01T01:00:00Z');
  const ended = (secondsAgo: number): Pod => {
    const terminated = { exitCode: 1, finishedAt: new Date(now.getTime() - secondsAgo * 1000).toISOString() };
    return pod(`p${secondsAgo}`, {}, {}, { containerStatuses: [{ name: 'c', state: { terminated } }] });
  };
  t.equal(remainingBackoffMs([], [], now), 0);
  t.equal(remainingBackoffMs([ended(4)], [], now), 6_000);
  t.equal(remainingBackoffMs([ended(60), ended(50), ended(4)], [], now), 36_000);
  t.equal(remainingBackoffMs([ended(60), ended(50), ended(4)], [ended(30)], now), 6_000);
  t.equal(remainingBackoffMs(Array(20).fill(ended(0)), [], now), 600_000);
});

t.test('the first matching rule decides; conditions match as codes do', async (t) => {
  const conditions = [{ type: 'DisruptionTarget', status: 'True' }];
  const disrupted = pod('p', {}, { namespace: 'ns' }, { phase: 'Failed', conditions });
  const matchOf = (...actions: string[]) =>
    matchFailurePolicy({ rules: actions.map((action) => ({ action, onPodConditions: conditions })) }, disrupted);
  t.match(matchOf('Ignore', 'FailJob'), { action: 'Ignore', counts: false });
  t.match(matchOf('Whatever', 'FailJob'), {
    action: 'FailJob',
    message: 'Pod ns/p has condition DisruptionTarget matching FailJob rule at index 1',
  });
  t.match(matchOf(), { action: undefined, counts: true });
});

t.test('success policies by index and by count', async (t) => {
  const done = new Set([0, 2, 3]);
  t.equal(matchSuccessPolicy({ rules: [{ succeededIndexes: '0,2' }] }, 5, done), 'Matched rules at index 0');
  t.equal(
    matchSuccessPolicy({ rules: [{ succeededIndexes: '0-1' }, { succeededCount: 3 }] }, 5, done),
    'Matched rules at index 1',
  );
  t.equal(matchSuccessPolicy({ rules: [{ succeededIndexes: '1,2,4', succeededCount: 2 }] }, 5, done), undefined);
});
