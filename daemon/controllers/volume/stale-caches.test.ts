import t, { type Test } from 'tap';
import type { Resource } from '../../apimachinery/resource.ts';
import { pod } from '../../apimachinery/testing/objects.ts';
import { claim, claimVolumes, volume } from '../../apimachinery/testing/storage-objects.ts';
import {
  persistentvolumeclaims as claims,
  pods,
  volumeattachments,
  persistentvolumes as volumes,
} from '../../apimachinery/types/resources.ts';
import { TestCluster } from '../testing/test-cluster.ts';

const key = { namespace: 'default', name: 'data' };

/** Controllers with the claim `data`, whose informer of `stale` hears of nothing after its first list. */
async function started(t: Test, stale: Resource): Promise<TestCluster> {
  const cluster = new TestCluster({
    controllers: [
      'persistentvolume-binder-controller',
      'persistentvolumeclaim-protection-controller',
      'persistentvolume-attach-detach-controller',
    ],
  });
  const watch = cluster.client.watch.bind(cluster.client);
  cluster.client.watch = (resource, options) =>
    watch(resource, resource === stale ? { ...options, labelSelector: 'never' } : options);
  cluster.client.seed(claims, {
    ...claim('data', {}, { finalizers: ['kubernetes.io/pvc-protection'] }),
    status: { phase: 'Pending' },
  });
  for (const name of ['n1', 'n2']) cluster.seedNode(name);
  await cluster.start();
  t.teardown(() => cluster.stop());
  return cluster;
}

t.test('a pod that the cache lacks protects its claim', async (t) => {
  const cluster = await started(t, pods);
  await cluster.client.create(pods, pod('data', { nodeName: 'n1', volumes: claimVolumes('data') }));
  await cluster.client.delete(claims, key);
  await cluster.advance(1);
  t.same(await cluster.names(claims), ['default/data']);
  await cluster.client.delete(pods, key, { gracePeriodSeconds: 0 });
  await cluster.advance(11);
  t.same(await cluster.names(claims), []);
});

t.test('a claim that only the cache has takes no volume', async (t) => {
  const cluster = await started(t, claims);
  await cluster.patch(claims, key, { metadata: { finalizers: null } });
  await cluster.client.delete(claims, key);
  await cluster.client.create(volumes, volume('free'));
  await cluster.advance(1);
  t.equal((await cluster.get(volumes, 'free')).status.phase, 'Available');
});

t.test('a claim whose volume the cache lacks is not lost', async (t) => {
  const cluster = await started(t, volumes);
  await cluster.client.create(volumes, volume('disk'));
  const bound = {
    metadata: { annotations: { 'pv.kubernetes.io/bind-completed': 'yes' } },
    spec: { volumeName: 'disk' },
  };
  await cluster.patch(claims, key, bound);
  await cluster.advance(1);
  t.equal((await cluster.get(claims, 'default/data')).status.phase, 'Bound');
});

t.test('an attachment that the cache lacks keeps the volume from other nodes', async (t) => {
  const cluster = await started(t, volumeattachments);
  await cluster.client.create(volumes, volume('disk'));
  for (const nodeName of ['n1', 'n2']) {
    await cluster.client.create(pods, pod(nodeName, { nodeName, volumes: claimVolumes('data') }));
    await cluster.advance(1);
  }
  t.same(
    (await cluster.all(volumeattachments)).map(({ spec }) => spec.nodeName),
    ['n1'],
  );
});
