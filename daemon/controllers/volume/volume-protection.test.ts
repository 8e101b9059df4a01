import t from 'tap';
import { makeControllerReference } from '../../apimachinery/owner-reference.ts';
import { pod } from '../../apimachinery/testing/objects.ts';
import { claim, claimVolumes } from '../../apimachinery/testing/storage-objects.ts';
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
