import { relative } from 'node:path';
import { mock } from 'node:test';
import t from 'tap';
import { ContainerState } from '../../../../proto/generated/cri/runtime/v1/api.ts';
import { diagnosisOf, stableMs } from '../../../apimachinery/balsa/pod-diagnosis.ts';
import { cgroupMount } from '../../../host/cgroup-names.ts';
import { newPodState } from '../../pods/pod-state.ts';
import { reviewLimits } from './review.ts';

const startedAt = Date.parse('2030-01-01T12:00:00Z');
const nanos = (ms: number): bigint => BigInt(ms) * 1_000_000n;

/** A container with a limit of 32Mi, whose pod's cgroup is a test directory. `review` returns the reason and time of its condition. */
function containerAtLimit(t) {
  let now = startedAt;
  mock.method(Date, 'now', () => now);
  t.teardown(() => mock.reset());
  const directory = t.testdir({ 'memory.max': `${32 << 20}\n`, 'memory.events': 'oom 1\n', run: {} });
  const container = {
    name: 'app',
    resources: { limits: { memory: '32Mi' } },
    securityContext: { readOnlyRootFilesystem: true },
  };
  const state = newPodState({ metadata: { uid: 'uid' }, spec: { containers: [container] } });
  state.limits.podCgroup = relative(cgroupMount, directory);
  const context = {
    cgroups: { cgroup2: true, systemd: false },
    probes: { lastingFailure: () => undefined },
    events: { container: () => {} },
    logger: { warn: ({ err }) => t.error(err) },
  };

  async function review(ageMs: number, end?: { exitCode: number; ageMs: number }): Promise<string | undefined> {
    now = startedAt + ageMs;
    const status = {
      id: 'run',
      state: end ? ContainerState.CONTAINER_EXITED : ContainerState.CONTAINER_RUNNING,
      reason: 'OOMKilled',
      exitCode: end?.exitCode ?? 0,
      startedAt: nanos(startedAt),
      finishedAt: end ? nanos(startedAt + end.ageMs) : 0n,
    };
    await reviewLimits(context, state, container, { name: 'app', sandboxId: 'no-such-sandbox', status });
    const found = diagnosisOf({ status: { conditions: state.diagnoses.conditions } }, 'LimitReached', 'app');
    return found && `${found.reason} ${found.time.slice(11, 19)}`;
  }
  return { state, review };
}

t.test('the condition of a run that has ended has the time of its end', async (t) => {
  const { review } = containerAtLimit(t);
  t.equal(await review(8000, { exitCode: 137, ageMs: 5000 }), 'MemoryLimitReached 12:00:05');
});

t.test('a run that ended long ago is not judged by what the kernel shows now', async (t) => {
  const { review } = containerAtLimit(t);
  t.equal(await review(3_600_000, { exitCode: 137, ageMs: 5000 }), undefined);
});

t.test("a killed worker is forgotten, although the runtime's reason stays", async (t) => {
  const { state, review } = containerAtLimit(t);
  state.limits.oomKilled.add('run');
  t.equal(await review(20_000), 'MemoryLimitReached 12:00:20');
  t.equal(await review(80_000), 'MemoryLimitReached 12:00:20');
  t.equal(await review(80_000 + stableMs), undefined);
  t.equal(await review(3_600_000, { exitCode: 1, ageMs: 3_600_000 }), undefined, 'nor is it blamed for a later end');
});
