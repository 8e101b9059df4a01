import { once } from 'node:events';
import t from 'tap';
import { findCondition } from '../../apimachinery/conditions.ts';
import { nodes } from '../../apimachinery/types/resources.ts';
import type { ShutdownWatch } from '../../lib/systemd/logind.ts';
import { eventually } from '../../lib/testing/eventually.ts';
import { hollowHost } from '../hollow/hollow-host.ts';
import { HollowRuntime } from '../hollow/hollow-runtime.ts';
import { startHollowNode } from '../testing/hollow-node.ts';
import { settingsOf } from '../testing/settings.ts';

const settings = settingsOf(
  '--eviction-hard=',
  '--shutdown-grace-period=300s',
  '--shutdown-grace-period-critical-pods=100s',
);

t.test('a shutdown stops ordinary pods, then critical ones, and admits none', async (t) => {
  const runtime = new HollowRuntime({ images: ['app:v1'] });
  const watches: ShutdownWatch[] = [];
  const logind = {
    async watch(watch: ShutdownWatch) {
      watches.push(watch);
      await once(watch.signal, 'abort');
    },
  };
  const node = await startHollowNode(t, {}, { host: { ...hollowHost(runtime), logind }, settings });
  const ready = async () =>
    (await node.client.get(nodes, { name: 'n1' })).status?.conditions?.find(({ type }) => type === 'Ready');
  const specs = {
    critical: { priority: 2_000_000_000, terminationGracePeriodSeconds: 900 },
    slow: { terminationGracePeriodSeconds: 900 },
    deleted: { terminationGracePeriodSeconds: 900 },
    quick: { terminationGracePeriodSeconds: 50 },
  };
  for (const [name, spec] of Object.entries(specs)) await node.create(name, spec);
  for (const name of Object.keys(specs)) await node.inPhase(name, 'Running');

  const graces = new Map<string, number>();
  const { promise: held, resolve: letGo } = Promise.withResolvers<void>();
  runtime.stopContainer = async (id: string, seconds = 0) => {
    graces.set((await runtime.containerStatus(id)).metadata?.name ?? '', seconds);
    await held;
    runtime.exit(id, 143);
  };
  await node.remove('deleted', 900);
  await eventually('the deleted pod is told', () => graces.has('deleted'));
  const [watch] = watches as [ShutdownWatch];
  t.ok(watch.delayMs >= 300_000);
  const prepared = watch.prepare();
  await eventually('ordinary pods are told', () => graces.size >= 3);
  await node.create('late');
  t.match((await node.inPhase('late', 'Failed')).status, { reason: 'NodeShutdown' });
  t.match(await ready(), { status: 'False', message: 'node is shutting down' });
  t.notOk(graces.has('critical'), 'the critical pod waits for the others');
  const stopping = await node.until('slow', ({ status }) =>
    status?.conditions?.some(({ type, status }) => type === 'Ready' && status === 'False'),
  );
  t.equal(stopping.status?.phase, 'Running');
  letGo();
  await prepared;
  // Less the moment that has passed when the runtime is called.
  const tens = Object.keys(specs).map((name) => Math.ceil((graces.get(name) ?? 0) / 10) * 10);
  t.same(tens, [100, 200, 200, 50]);
  for (const name of ['critical', 'slow', 'quick']) {
    const { status } = await node.get(name);
    t.match(status, { phase: 'Failed', reason: 'Terminated', message: /imminent node shutdown/ }, name);
    t.match(findCondition(status?.conditions, 'DisruptionTarget'), { reason: 'TerminationByKubelet' });
  }

  watch.ready();
  await eventually('Ready after the cancellation', async () => (await ready())?.status === 'True');
  await node.create('afterwards');
  await node.inPhase('afterwards', 'Running');
});

t.test('a node without logind runs, and reports it only if the option is set', async (t) => {
  const kubelet = await startHollowNode(t, {}, { settings });
  t.match(
    await eventually('a problem', () => kubelet.problem()),
    /has no effect without D-Bus and systemd-logind: a hollow/,
  );
  t.equal((await startHollowNode(t)).problem(), undefined);
});
