import t from 'tap';
import { pods } from '../../apimachinery/types/resources.ts';
import { eventually } from '../../lib/testing/eventually.ts';
import { startHollowNode } from '../testing/hollow-node.ts';

const ofDb = { annotations: { 'balsa.io/starts-after-pods-of': 'db' } };

/** A node whose containers stop only after `release`. */
async function setUp(t) {
  const node = await startHollowNode(t);
  const { promise: released, resolve: release } = Promise.withResolvers<void>();
  let signals = 0;
  node.runtime.stopContainer = async (id: string) => {
    signals++;
    await released;
    node.runtime.exit(id, 0);
  };
  t.teardown(() => release());

  const writer = (name: string, metadata = {}, path = node.dataDir) => {
    const container = { name: 'main', volumeMounts: [{ name: 'data', mountPath: '/data' }] };
    return node.create(name, { volumes: [{ name: 'data', hostPath: { path } }] }, container, metadata);
  };
  const running = (name: string) => node.inPhase(name, 'Running');
  /** Pods that were created earlier, and wait for nothing, have a sandbox by now. */
  const sandboxesAfterAnotherStart = async () => {
    await eventually('the signal', () => signals > 0);
    await node.run('bystander');
    return [...node.runtime.sandboxes.values()].map(({ config }) => config.metadata?.name).sort();
  };
  return { node, release, writer, running, sandboxesAfterAnotherStart };
}

for (const [how, gracePeriodSeconds] of [
  ['gracefully', 30],
  ['by force', 0],
] as const)
  t.test(`a pod starts after its predecessor that was deleted ${how}`, async (t) => {
    const { node, release, writer, running, sandboxesAfterAnotherStart } = await setUp(t);
    await writer('db-1-old');
    await running('db-1-old');
    await node.remove('db-1-old', gracePeriodSeconds);

    await writer('db-2-new', ofDb);
    await writer('db-2-elsewhere', ofDb, '/tmp');
    await writer('db-2-rolling');
    await writer('web-1-new', { annotations: { 'balsa.io/starts-after-pods-of': 'web' } });
    const others = ['db-2-elsewhere', 'db-2-rolling', 'web-1-new'];
    for (const name of others) await running(name);
    t.same(await sandboxesAfterAnotherStart(), ['bystander', 'db-1-old', ...others]);
    release();
    await running('db-2-new');
  });

t.test('a pod starts after a predecessor that left the API while balsad was stopped', async (t) => {
  const { node, release, writer, running, sandboxesAfterAnotherStart } = await setUp(t);
  await writer('db-0');
  await running('db-0');
  await node.restart(async () => {
    await node.remove('db-0', 0);
    await writer('db-0');
  });
  t.same(await sandboxesAfterAnotherStart(), ['bystander', 'db-0']);
  release();
  await running('db-0');
});

t.test('a pod that waits for its predecessor can be deleted', async (t) => {
  const { node, writer, running, sandboxesAfterAnotherStart } = await setUp(t);
  await writer('db-1-old');
  await running('db-1-old');
  await node.remove('db-1-old', 30);
  await writer('db-1-new', ofDb);
  t.same(await sandboxesAfterAnotherStart(), ['bystander', 'db-1-old']);

  await node.remove('db-1-new', 30);
  await eventually('it is gone', async () => (await node.client.list(pods)).items.length === 2);
});
