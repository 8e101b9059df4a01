import t from 'tap';
import { apiError } from '../../apimachinery/api-error.ts';
import { pod } from '../../apimachinery/testing/objects.ts';
import { leases, nodes, pods } from '../../apimachinery/types/resources.ts';
import { TestCluster } from '../testing/test-cluster.ts';
import { readinessOf } from './node-health.ts';

const lifecycle = 'node-lifecycle-controller';
const eviction = 'taint-eviction-controller';
const podGc = 'pod-garbage-collector-controller';
const noExecute = (name: string) => ({ key: `node.kubernetes.io/${name}`, effect: 'NoExecute' });
const setTaints = (cluster, name: string, taints: object[]) => cluster.patch(nodes, { name }, { spec: { taints } });

/** The pod `app` tolerates for a minute that its node `down` is not ready. */
function setUp(t, ...controllers: string[]): TestCluster {
  const cluster = new TestCluster({ controllers });
  t.teardown(() => cluster.stop());
  cluster.seedNode('up');
  seedDown(cluster, 'down', [noExecute('not-ready')]);
  const tolerations = [{ operator: 'Exists', tolerationSeconds: 60 }];
  cluster.client.seed(pods, pod('app', { nodeName: 'down', tolerations, terminationGracePeriodSeconds: 0 }));
  return cluster;
}

function seedDown(cluster: TestCluster, name: string, taints: object[] = []): void {
  cluster.client.seed(nodes, {
    metadata: { name },
    spec: { taints },
    status: { conditions: [{ type: 'Ready', status: 'False' }] },
  });
}

/** The informer of this resource keeps what it listed at the start. */
function freezeCache({ client }: TestCluster, frozen: object): void {
  const watch = client.watch.bind(client);
  client.watch = async function* (resource, options) {
    for await (const event of watch(resource, options)) if (resource !== frozen) yield event;
  };
}

const interruptions = {
  'a clock jump': ({ clock }) => {
    clock.now = () => clock.elapsed() + 3_600_000;
  },
  'a pause of the process': ({ clock }) => clock.advance(3_600_000),
};
for (const [name, interrupt] of Object.entries(interruptions))
  t.test(`${name} uses up no toleration, grace period or quarantine`, async (t) => {
    const cluster = setUp(t, lifecycle, eviction, podGc);
    cluster.client.seed(pods, pod('lost', { nodeName: 'gone' }));
    await cluster.start();
    await cluster.advance(1);
    interrupt(cluster);
    await cluster.advance(19);
    t.same(await cluster.names(pods), ['default/app', 'default/lost']);
    t.equal(readinessOf(await cluster.get(nodes, 'up')), 'True');
  });

t.test('a node that alternates between not ready and unreachable is evicted on time', async (t) => {
  const cluster = setUp(t, eviction);
  await cluster.start();
  await cluster.advance(30);
  await setTaints(cluster, 'down', [noExecute('unreachable')]);
  await cluster.advance(29);
  t.same(await cluster.names(pods), ['default/app']);
  await cluster.advance(1);
  t.same(await cluster.names(pods), []);
});

t.test('a taint that only the cache still has deletes nothing', async (t) => {
  const cluster = setUp(t, eviction, podGc);
  await setTaints(cluster, 'down', [noExecute('out-of-service')]);
  freezeCache(cluster, nodes);
  await cluster.start();
  await setTaints(cluster, 'down', []);
  cluster.client.seed(pods, pod('leaving', { nodeName: 'down' }));
  await cluster.client.delete(pods, { namespace: 'default', name: 'leaving' }, { gracePeriodSeconds: 300 });
  await cluster.advance(70);
  t.same(await cluster.names(pods), ['default/app', 'default/leaving']);
});

t.test('a node is not silent because the cache of Leases is', async (t) => {
  const cluster = setUp(t, lifecycle);
  freezeCache(cluster, leases);
  await cluster.start();
  await cluster.advance(40);
  cluster.client.seed(leases, {
    metadata: { namespace: 'kube-node-lease', name: 'up' },
    spec: { renewTime: '2026-01-01T00:00:40.000000Z' },
  });
  await cluster.advance(20);
  t.same((await cluster.all(nodes)).map(readinessOf).sort(), ['True', 'Unknown']);
});

t.test('after a restart, a zone that is mostly down loses its NoExecute taints', async (t) => {
  const cluster = setUp(t, lifecycle);
  for (const name of ['b', 'c']) seedDown(cluster, name);
  await cluster.start();
  await cluster.advance(15);
  t.same(
    (await cluster.get(nodes, 'down')).spec.taints.map(({ effect }) => effect),
    ['NoSchedule'],
  );
});

t.test('a node that cannot be written keeps no other tainted', async (t) => {
  const cluster = setUp(t, lifecycle);
  cluster.seedNode('a');
  cluster.seedNode('z');
  for (const name of 'az') await setTaints(cluster, name, [noExecute('unreachable')]);
  cluster.client.react(({ verb, key }) => {
    if (verb === 'patch' && key === 'a') throw apiError('Forbidden', 'denied by a webhook');
  });
  await cluster.start();
  t.equal((await cluster.get(nodes, 'z')).spec.taints, undefined);
});

t.test('a range whose write got no answer goes to no other node', async (t) => {
  await using cluster = new TestCluster({ controllers: ['node-ipam-controller'], clusterPodCidr: '10.244.0.0/24' });
  for (const name of 'ab') cluster.seedNode(name);
  freezeCache(cluster, nodes);
  const patch = cluster.client.patch.bind(cluster.client);
  cluster.client.patch = (...args) =>
    patch(...args).then(() => Promise.reject(apiError('ServiceUnavailable', 'no answer')));
  await cluster.start();
  await cluster.advance(3);
  t.same(
    (await cluster.all(nodes)).map(({ spec }) => spec.podCIDR),
    ['10.244.0.0/24', undefined],
  );
});
