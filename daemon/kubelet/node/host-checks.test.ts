import t from 'tap';
import { nodes } from '../../apimachinery/types/resources.ts';
import { configFromArguments } from '../../config/config.ts';
import { eventually } from '../../lib/testing/eventually.ts';
import { ManualClock } from '../../lib/testing/manual-clock.ts';
import { hollowHost } from '../hollow/hollow-host.ts';
import { HollowRuntime } from '../hollow/hollow-runtime.ts';
import { startHollowNode } from '../testing/hollow-node.ts';
import { cgroupProblem, hostChecker } from './host-checks.ts';

t.test('a failed check is repeated until it passes', async (t) => {
  const clock = new ManualClock();
  const controllers = new Set(['cpu', 'pids']);
  const run = t.captureFn(() => cgroupProblem({ version: 2, controllers }));
  const problems = hostChecker(configFromArguments([]), { clock, checks: [{ name: 'cgroups', once: true, run }] });
  t.match(await problems(), [/^cgroups: version 2 without memory -> .*cgroup_enable=memory/]);
  await problems();
  controllers.add('memory');
  for (const _ of [1, 2]) {
    clock.advance(5000);
    t.same(await problems(), []);
  }
  t.equal(run.calls.length, 2);
});

t.test('only what the options need is checked', async (t) => {
  const flags = ['--snapshotter=native', `--cni-bin-dir=${t.testdir()}`];
  const problems = async (...more: string[]) => String(await hostChecker(configFromArguments([...flags, ...more]))());
  t.match(await problems(), /ptp.*--cni-bin-dir/);
  t.notMatch(await problems('--container-runtime-endpoint=unix:///none'), /ptp/);
});

t.test('a kubelet that gets no cgroups starts only to report a problem of its host', async (t) => {
  const hollow = hollowHost(new HollowRuntime({}));
  const set = () => Promise.reject(new Error('Failed to connect to bus'));
  const host = { ...hollow, cgroups: () => ({ ...hollow.cgroups('systemd'), set }) };
  await t.rejects(startHollowNode(t, {}, { host, hostProblems: async () => [] }), /Failed to connect/);
  const { client } = await startHollowNode(t, {}, { host, hostProblems: async () => ['install dbus'] });
  const ready = await eventually('the condition', async () =>
    (await client.get(nodes, { name: 'n1' })).status?.conditions?.find(({ type }) => type === 'Ready'),
  );
  t.match(ready, { status: 'False', message: /install dbus/ });
});
