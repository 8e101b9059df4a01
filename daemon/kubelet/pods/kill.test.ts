import { createServer } from 'node:http';
import t from 'tap';
import { pods } from '../../apimachinery/types/resources.ts';
import { eventually } from '../../lib/testing/eventually.ts';
import { listenOnLoopback } from '../../lib/testing/listen.ts';
import { startHollowNode } from '../testing/hollow-node.ts';
import { PodWorkers } from './pod-workers.ts';

// What test/rigs/differential/node/ends cannot show.
const key = { namespace: 'default', name: 'app' };
const sidecar = { name: 'sidecar', image: 'app:v1', restartPolicy: 'Always' };

/** Containers ignore their signal. `stops` has each call's container and timeout, in hundreds of seconds from 100 s. */
async function startStubbornNode(t) {
  const node = await startHollowNode(t);
  const { runtime } = node;
  const stops = [];
  runtime.stopContainer = async (id, seconds) => {
    const { metadata } = await runtime.containerStatus(id);
    stops.push(`${metadata.name} ${seconds > 2 ? Math.ceil(seconds / 100) * 100 : seconds}`);
    await eventually('the container ends', () => runtime.containers.get(id)?.status.finishedAt !== 0n);
  };
  const stopped = (count) => eventually(`${count} stops`, () => stops.length >= count && stops);
  const exit = (name) => runtime.exit(node.containerOf(name).status.id, 0);
  return { ...node, stopped, exit };
}

t.test('a shorter grace period still has its hook, its length and the order of sidecars', async (t) => {
  const node = await startStubbornNode(t);
  const hooks = [];
  node.runtime.execSync = () => new Promise((resolve) => hooks.push(resolve));
  const lifecycle = { preStop: { exec: { command: ['drain'] } } };
  // Longer than a timer can be.
  await node.run('app', { initContainers: [sidecar], terminationGracePeriodSeconds: 1e8 }, { lifecycle });
  await node.client.delete(pods, key, { gracePeriodSeconds: 1e8 });
  await eventually('the hook runs', () => hooks.length > 0);
  await node.client.delete(pods, key, { gracePeriodSeconds: 600 });
  await node.until('app', ({ metadata }) => metadata.deletionGracePeriodSeconds === 600);
  // The kubelet gets its pods in order.
  await node.run('later');
  hooks[0]({ exitCode: 0 });
  t.same(await node.stopped(1), ['app 600']);
  await node.client.delete(pods, key, { gracePeriodSeconds: 300 });
  t.same(await node.stopped(2), ['app 600', 'app 300']);
  node.exit('app');
  t.same(await node.stopped(3), ['app 600', 'app 300', 'sidecar 300']);
  node.exit('sidecar');
});

t.test('a sidecar does not wait for a debugger, and the phase does', async (t) => {
  const node = await startStubbornNode(t);
  const ephemeralContainers = [{ name: 'debugger', image: 'app:v1' }];
  const spec = { restartPolicy: 'Never', terminationGracePeriodSeconds: 600 };
  await node.run('app', { ...spec, initContainers: [sidecar], ephemeralContainers });
  await node.until('app', ({ status }) => status.ephemeralContainerStatuses[0].state.running);
  node.exit('app');
  t.same((await node.stopped(2)).toSorted(), ['debugger 600', 'sidecar 600']);
  const { status } = await node.until('app', ({ status }) => status.containerStatuses[0].state.terminated);
  t.equal(status.phase, 'Running');
  for (const name of ['sidecar', 'debugger']) node.exit(name);
  await node.inPhase('app', 'Succeeded');
});

t.test('a pod that has succeeded is not failed by its deadline at the next start', async (t) => {
  const node = await startStubbornNode(t);
  await node.run('app', { restartPolicy: 'Never', activeDeadlineSeconds: 3600 });
  node.exit('app');
  await node.inPhase('app', 'Succeeded');
  const startTime = '2020-01-01T00:00:00Z';
  await node.client.patch(pods, key, { status: { startTime } }, { type: 'merge', subresource: 'status' });
  await node.restart();
  await node.run('later');
  const { status } = await node.client.get(pods, key);
  t.same([status.startTime, status.phase, status.reason], [startTime, 'Succeeded', undefined]);
});

t.test(
  'a pod that is stopped for a shutdown has its hook and grace period, and runs again after the boot',
  async (t) => {
    const updates = t.capture(PodWorkers.prototype, 'update', PodWorkers.prototype.update);
    const node = await startStubbornNode(t);
    const hooks = t.capture(node.runtime, 'execSync', async () => ({ exitCode: 0 }));
    const lifecycle = { preStop: { exec: { command: ['drain'] } } };
    const { pod } = await node.run('app', { terminationGracePeriodSeconds: 600 }, { lifecycle });

    const stopping = updates()[0].receiver.get(pod.metadata.uid).stopForShutdown();
    t.same(await node.stopped(1), ['app 600']);
    t.same(hooks()[0].args[1], ['drain']);
    node.exit('app');
    await stopping;

    await node.restart();
    const { status } = await node.until('app', ({ status }) => status.containerStatuses[0].restartCount === 1);
    t.equal(status.phase, 'Running');
  },
);

t.test("the preStop hook of a pod in the host's network goes to the node's address", async (t) => {
  const paths: string[] = [];
  const server = createServer(({ url }, response) => response.end(`${paths.push(url)}`));
  const port = await listenOnLoopback(server);
  t.teardown(() => server.close().closeAllConnections());
  const node = await startHollowNode(t, {}, { nodeIp: '127.0.0.1' });
  await node.run('app', { hostNetwork: true }, { lifecycle: { preStop: { httpGet: { port, path: '/drain' } } } });

  await node.remove('app', 30);
  await eventually('the container ends', () => node.containerOf('app')?.status.finishedAt !== 0n);
  t.strictSame(paths, ['/drain']);
});
