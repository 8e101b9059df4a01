import t from 'tap';
import { pod } from '../../apimachinery/testing/objects.ts';
import { pods } from '../../apimachinery/types/resources.ts';
import { configFromArguments } from '../../config/config.ts';
import { TestCluster } from '../testing/test-cluster.ts';
import { EvictionLimiter, evictionRate, zoneState } from './zone-disruption.ts';

t.test('the options set how fast the nodes of a zone are evicted', async (t) => {
  const config = configFromArguments([
    '--node-ip=127.0.0.1',
    '--node-eviction-rate=2',
    '--secondary-node-eviction-rate=0.5',
    '--unhealthy-zone-threshold=0.25',
    '--large-cluster-size-threshold=10',
  ]);
  const rate = (down: number, size: number) => {
    const readiness = Array.from({ length: size }, (_, i) => (i < down ? 'False' : 'True'));
    return evictionRate(zoneState(readiness, config), size, false, config);
  };
  t.same([rate(3, 20), rate(5, 20), rate(5, 10)], [2, 0.5, 0]);
});

t.test('a rate above one node in a monitor period is reached', async (t) => {
  const limiter = new EvictionLimiter(5000);
  const passed = [0, 5000, 60_000].map((nowMs) => {
    let count = 0;
    for (; limiter.mayTake('zone', 2, nowMs); count++) limiter.took('zone', 2, nowMs);
    return count;
  });
  t.same(passed, [10, 10, 10]);
});

t.test('finished pods are kept up to the threshold', async (t) => {
  const { terminatedPodGcThreshold } = configFromArguments(['--node-ip=127.0.0.1', '--terminated-pod-gc-threshold=2']);
  const controllers = ['pod-garbage-collector-controller'];
  await using cluster = new TestCluster({ controllers, terminatedPodThreshold: terminatedPodGcThreshold });
  for (const name of 'abc') cluster.client.seed(pods, pod(name, {}, { namespace: 'x' }, { phase: 'Succeeded' }));
  await cluster.start();
  await cluster.advance(21);
  t.same(await cluster.names(pods), ['x/b', 'x/c']);
});

t.test('finished pods are kept within a quarter of the storage limit, unless a threshold is given', async (t) => {
  async function keptWith(...flags: string[]) {
    await using cluster = new TestCluster({
      controllers: ['pod-garbage-collector-controller'],
      terminatedPodThreshold: configFromArguments(['--node-ip=127.0.0.1', ...flags]).terminatedPodGcThreshold,
      maxStoredBytes: 1_000_000,
    });
    const seed = (namespace: string, name: string, phase: string, bytes: number) =>
      cluster.client.seed(pods, pod(name, {}, { namespace, annotations: { a: 'x'.repeat(bytes) } }, { phase }));
    seed('quiet', 'a', 'Failed', 10);
    seed('x', 'a', 'Running', 100_000);
    for (const name of 'bcde') seed('x', name, 'Succeeded', 100_000);
    await cluster.start();
    await cluster.advance(21);
    return (await cluster.names(pods)).join(' ');
  }
  t.equal(await keptWith(), 'quiet/a x/a x/d x/e');
  for (const threshold of [0, 12_500])
    t.equal(await keptWith(`--terminated-pod-gc-threshold=${threshold}`), 'quiet/a x/a x/b x/c x/d x/e');
});
