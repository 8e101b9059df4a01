import t from 'tap';
import { apiError } from '../../apimachinery/api-error.ts';
import { findCondition } from '../../apimachinery/conditions.ts';
import { pod } from '../../apimachinery/testing/objects.ts';
import { formatTime } from '../../apimachinery/time.ts';
import { devicetaintrules, pods, resourceclaims, resourceslices } from '../../apimachinery/types/resources.ts';
import { TestCluster } from '../testing/test-cluster.ts';

const driver = 'gpu.example.com';
const namespace = 'default';

/** For each entry a pod on `n1`, whose claim has the device of that name with these tolerations. */
async function started(tolerationsByName) {
  const cluster = new TestCluster({ controllers: ['device-taint-eviction-controller'] });
  for (const [name, tolerations] of Object.entries(tolerationsByName)) {
    const spec = { nodeName: 'n1', resourceClaims: [{ name: 'g', resourceClaimName: name }] };
    const [{ metadata }] = cluster.client.seed(pods, pod(name, spec, { namespace, finalizers: ['test/keep'] }));
    cluster.client.seed(resourceclaims, {
      metadata: { namespace, name },
      spec: {},
      status: {
        allocation: { devices: { results: [{ request: 'r', driver, pool: 'n1', device: name, tolerations }] } },
        reservedFor: [{ resource: 'pods', name, uid: metadata.uid }],
      },
    });
  }
  await cluster.start();
  return cluster;
}

const taint = (cluster, effect = 'NoExecute') => ({
  key: 'worn',
  effect,
  timeAdded: formatTime(new Date(cluster.clock.now())),
});
const addRule = (cluster, name, deviceSelector, effect?) =>
  cluster.client.create(devicetaintrules, {
    metadata: { name },
    spec: { deviceSelector, taint: taint(cluster, effect) },
  });
const statusOf = async (cluster, name) =>
  findCondition((await cluster.get(devicetaintrules, name)).status.conditions, 'EvictionInProgress');

async function evicted(cluster, seconds = 0) {
  await cluster.advance(seconds);
  return (await cluster.all(pods))
    .filter(({ metadata }) => metadata.deletionTimestamp)
    .map(({ metadata }) => metadata.name);
}

t.test('a rule evicts each pod when its toleration ends, also under a new leader', async (t) => {
  await using cluster = await started({
    at: undefined,
    later: [{ operator: 'Exists', effect: 'NoExecute', tolerationSeconds: 30 }],
    never: [{ operator: 'Exists', tolerationSeconds: 1 }, { operator: 'Exists' }],
  });
  await addRule(cluster, 'worn', { driver });
  t.same(await evicted(cluster, 11), ['at']);
  t.match(findCondition((await cluster.get(pods, 'default/at')).status.conditions, 'DisruptionTarget'), {
    reason: 'DeletionByDeviceTaintManager',
  });
  t.match(await statusOf(cluster, 'worn'), {
    status: 'True',
    message: '1 pod needs to be evicted in 1 namespace. 1 pod evicted since starting the controller.',
  });

  await cluster.restart();
  t.same(await evicted(cluster, 18), ['at']);
  t.same(await evicted(cluster, 12), ['at', 'later']);
  t.match(await statusOf(cluster, 'worn'), { status: 'False', reason: 'Completed' });
});

t.test('other rules evict nothing, and the effect None tells what would happen', async (t) => {
  await using cluster = await started({ a: undefined, b: [{ operator: 'Exists', tolerationSeconds: 5 }] });
  await addRule(cluster, 'no-selector', undefined);
  await addRule(cluster, 'other-pool', { driver, pool: 'n2' });
  await addRule(cluster, 'no-schedule', { all: true }, 'NoSchedule');
  await addRule(cluster, 'trial', { all: true }, 'None');
  await addRule(cluster, 'withdrawn', { device: 'b' });
  await cluster.advance(2);
  await cluster.client.delete(devicetaintrules, { name: 'withdrawn' });
  t.same(await evicted(cluster, 20), []);
  t.match(
    (await statusOf(cluster, 'trial')).message,
    /2 allocated devices selected. 2 pods would be evicted in 1 namespace/,
  );
});

t.test('a rule that only the cache still has evicts nothing', async (t) => {
  await using cluster = await started({ a: undefined });
  cluster.refuse('get', 'devicetaintrules', apiError('NotFound', 'gone'));
  await addRule(cluster, 'worn', { driver });
  t.same(await evicted(cluster, 20), []);
});

t.test("a slice's taint evicts, unless the slice is outdated or another node's", async (t) => {
  await using cluster = await started({ a: undefined });
  const publish = (name, nodeName, generation, taints) =>
    cluster.client.create(resourceslices, {
      metadata: { name },
      spec: {
        driver,
        nodeName,
        pool: { name: 'n1', generation, resourceSliceCount: 1 },
        devices: [{ name: 'a', taints }],
      },
    });
  await publish('present', 'n1', 2, []);
  await publish('outdated', 'n1', 1, [taint(cluster)]);
  await publish('foreign', 'n2', 9, [taint(cluster)]);
  t.same(await evicted(cluster, 1), []);
  await publish('next', 'n1', 3, [taint(cluster)]);
  t.same(await evicted(cluster, 1), ['a']);
});
