// What the workload controllers must not do while one of their caches is behind.
import t, { type Test } from 'tap';
import type { Resource } from '../../apimachinery/resource.ts';
import { podTemplate, workload } from '../../apimachinery/testing/objects.ts';
import {
  controllerrevisions,
  daemonsets,
  deployments,
  persistentvolumeclaims,
  pods,
  replicasets,
  statefulsets,
} from '../../apimachinery/types/resources.ts';
import { TestCluster } from '../testing/test-cluster.ts';

const key = { namespace: 'default', name: 'a' };
const image = (name: string) => ({ template: podTemplate('a', { image: name }) });
const volumeClaimTemplates = [{ metadata: { name: 'data' }, spec: {} }];

async function started(t: Test, resource: Resource, spec: object) {
  const cluster = new TestCluster({
    controllers: ['deployment', 'replicaset', 'statefulset', 'daemonset'].map((name) => `${name}-controller`),
  });
  t.teardown(() => cluster.stop());
  const frozen = new Set<Resource>();
  const watch = cluster.client.watch.bind(cluster.client);
  cluster.client.watch = async function* (watched, options) {
    for await (const event of watch(watched, options)) if (!frozen.has(watched)) yield event;
  };
  cluster.seedNode('node-1');
  cluster.client.seed(resource, workload('a', spec));
  await cluster.start();
  await cluster.converge();
  const edit = async (spec: object): Promise<void> => {
    await cluster.patch(resource, key, { spec });
    await cluster.advance(1);
  };
  const running = async () =>
    (await cluster.all(pods))
      .filter(({ metadata }) => !metadata.deletionTimestamp)
      .map(({ spec }) => spec.containers[0].image);
  return { cluster, frozen, edit, running };
}

t.test('two quick edits of a Deployment surge once', async (t) => {
  const { cluster, frozen, edit } = await started(t, deployments, { replicas: 2 });
  frozen.add(replicasets);
  await edit(image('app:2'));
  await edit(image('app:3'));
  t.same((await cluster.all(replicasets)).map(({ spec }) => spec.replicas).sort(), [1, 2]);
});

t.test('Recreate waits for old pods that the cache lacks', async (t) => {
  const { frozen, edit, running } = await started(t, deployments, { replicas: 0, strategy: { type: 'Recreate' } });
  frozen.add(pods);
  await edit({ replicas: 1 });
  await edit(image('app:2'));
  t.same(await running(), ['app:1']);
});

t.test('a ReplicaSet replaces a pod that came and went unseen', async (t) => {
  const { cluster, frozen, edit, running } = await started(t, replicasets, { replicas: 0 });
  frozen.add(pods);
  await edit({ replicas: 1 });
  await cluster.client.deleteCollection(pods, { namespace: 'default' });
  await cluster.advance(301);
  t.same(await running(), ['app:1']);
});

t.test('a DaemonSet keeps its pod on a node that the cache lacks', async (t) => {
  const { cluster, running } = await started(t, daemonsets, {});
  const [{ metadata, spec }] = await cluster.all(pods);
  await cluster.client.create(pods, {
    metadata: { ...metadata, name: 'other' },
    spec: { ...spec, nodeName: 'node-2' },
  });
  await cluster.advance(1);
  t.equal((await running()).length, 2);
});

t.test('a partition holds while the cache lacks the current revision', async (t) => {
  const { cluster, frozen, edit, running } = await started(t, statefulsets, {});
  frozen.add(controllerrevisions);
  await edit(image('app:2'));
  await cluster.converge();
  await edit({ ...image('app:3'), replicas: 2, updateStrategy: { rollingUpdate: { partition: 2 } } });
  t.same(await running(), ['app:2', 'app:2']);
});

t.test('a StatefulSet counts the pod that it has deleted as unavailable', async (t) => {
  const { cluster, frozen, edit, running } = await started(t, statefulsets, { replicas: 2 });
  await edit({ ...image('app:2'), updateStrategy: { rollingUpdate: { partition: 1 } } });
  await cluster.converge();
  frozen.add(pods);
  await edit(image('app:3'));
  await edit({ ...image('app:2'), updateStrategy: { rollingUpdate: { partition: 0 } } });
  t.same(await running(), ['app:1']);
});

t.test('a claim that was orphaned is not given back to its deleted StatefulSet', async (t) => {
  const persistentVolumeClaimRetentionPolicy = { whenDeleted: 'Delete' };
  const { cluster, frozen } = await started(t, statefulsets, {
    volumeClaimTemplates,
    persistentVolumeClaimRetentionPolicy,
  });
  frozen.add(statefulsets);
  await cluster.client.delete(statefulsets, key);
  await cluster.patch(persistentvolumeclaims, { ...key, name: 'data-a-0' }, { metadata: { ownerReferences: null } });
  cluster.becomesReady = () => false;
  await cluster.runPods();
  t.equal((await cluster.all(persistentvolumeclaims))[0].metadata.ownerReferences, undefined);
});

t.test('a claim that the cache lacks is scaled away with its pod, and no new pod gets it', async (t) => {
  const persistentVolumeClaimRetentionPolicy = { whenScaled: 'Delete' };
  const { cluster, frozen, edit, running } = await started(t, statefulsets, {
    replicas: 0,
    volumeClaimTemplates,
    persistentVolumeClaimRetentionPolicy,
  });
  frozen.add(persistentvolumeclaims);
  await edit({ replicas: 1 });
  await edit({ replicas: 0 });
  t.match((await cluster.all(persistentvolumeclaims))[0].metadata.ownerReferences, [{ kind: 'Pod', name: 'a-0' }]);
  await edit({ replicas: 1 });
  t.same(await running(), []);
});
