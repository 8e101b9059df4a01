import t from 'tap';
import { makeControllerReference } from '../../apimachinery/owner-reference.ts';
import { pod } from '../../apimachinery/testing/objects.ts';
import { claim, claimVolumes } from '../../apimachinery/testing/storage-objects.ts';
import { formatTime } from '../../apimachinery/time.ts';
import { persistentvolumeclaims as claims, pods } from '../../apimachinery/types/resources.ts';
import { TestCluster } from '../testing/test-cluster.ts';
import { claimFinalizer } from './volume-protection.ts';

t.test('a pod that waits for its own claim to go protects it only until it has stopped', async (t) => {
  await using cluster = new TestCluster({ controllers: ['persistentvolumeclaim-protection-controller'] });
  const deletionTimestamp = '2026-01-01T00:00:00Z';
  for (const [name, deletionGracePeriodSeconds] of Object.entries({ stopped: 0, stopping: 30, unowned: 0 })) {
    const metadata = { deletionTimestamp, deletionGracePeriodSeconds, finalizers: ['foregroundDeletion'] };
    cluster.client.seed(pods, pod(name, { nodeName: 'n1', volumes: claimVolumes(name) }, metadata));
    const owner = makeControllerReference(pods, await cluster.get(pods, `default/${name}`));
    const ownerReferences = name === 'unowned' ? [] : [owner];
    cluster.client.seed(claims, claim(name, {}, { deletionTimestamp, ownerReferences, finalizers: [claimFinalizer] }));
  }
  await cluster.start();
  t.same(await cluster.names(claims), ['default/stopping', 'default/unowned']);
});

t.test('a bound claim is Unused since its last pod ended', async (t) => {
  await using cluster = new TestCluster({ controllers: ['persistentvolumeclaim-protection-controller'] });
  cluster.client.seed(claims, { ...claim('data'), status: { phase: 'Bound' } }, claim('unbound'));
  await cluster.start();
  const conditions = async (name = 'data') => (await cluster.get(claims, `default/${name}`)).status?.conditions;
  t.match(await conditions(), [{ type: 'Unused', status: 'True', reason: 'NoPodsUsingPVC' }]);
  t.equal(await conditions('unbound'), undefined);

  const user = await cluster.client.create(pods, pod('user', { volumes: claimVolumes('data') }));
  await cluster.advance(5);
  t.match(await conditions(), [{ status: 'False', reason: 'PodUsingPVC' }], 'a pod without a node counts');

  const lastTransitionTime = formatTime(new Date(cluster.clock.now()));
  await cluster.setStatus(pods, user, { phase: 'Succeeded' });
  await cluster.advance(5);
  await cluster.restart();
  t.match(await conditions(), [{ status: 'True', lastTransitionTime }]);
});
