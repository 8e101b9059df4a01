import t from 'tap';
import { findCondition } from '../../apimachinery/conditions.ts';
import { makeControllerReference } from '../../apimachinery/owner-reference.ts';
import { customKind } from '../../apimachinery/testing/custom-kind.ts';
import { pod, workload } from '../../apimachinery/testing/objects.ts';
import type { ClusterRole } from '../../apimachinery/types/rbac-v1.ts';
import { clusterroles, poddisruptionbudgets, pods, replicasets } from '../../apimachinery/types/resources.ts';
import { aggregatedRules } from '../rbac/clusterrole-aggregation.ts';
import { TestCluster } from '../testing/test-cluster.ts';

const labels = { app: 'web' };
const key = { namespace: 'default', name: 'web' };

async function started(spec: object, ready: number, replicas = 4): Promise<TestCluster> {
  const cluster = new TestCluster({ controllers: ['disruption-controller'] });
  const [set] = cluster.client.seed(replicasets, workload('web', { replicas }));
  const metadata = { labels, ownerReferences: [makeControllerReference(replicasets, set!)] };
  for (let i = 0; i < replicas; i++) {
    const status = { phase: 'Running', conditions: [{ type: 'Ready', status: i < ready ? 'True' : 'False' }] };
    cluster.client.seed(pods, pod(`web-${i}`, {}, metadata, status));
  }
  cluster.client.seed(poddisruptionbudgets, { metadata: key, spec: { selector: { matchLabels: labels }, ...spec } });
  await cluster.start();
  return cluster;
}

const statusOf = async (cluster: TestCluster) => (await cluster.get(poddisruptionbudgets, 'default/web')).status;

t.test('counts what may go', async (t) => {
  for (const [spec, ready, allowed, desired] of [
    [{ minAvailable: 3 }, 4, 1, 3],
    [{ minAvailable: '50%' }, 4, 2, 2],
    [{ maxUnavailable: 1 }, 4, 1, 3],
    [{ maxUnavailable: 1 }, 3, 0, 3],
    [{ maxUnavailable: '50%' }, 3, 1, 2],
  ] as const) {
    await using cluster = await started(spec, ready);
    const status = await statusOf(cluster);
    t.match(
      status,
      {
        disruptionsAllowed: allowed,
        desiredHealthy: desired,
        currentHealthy: ready,
        expectedPods: 4,
        observedGeneration: 1,
      },
      JSON.stringify(spec),
    );
    t.match(findCondition(status?.conditions, 'DisruptionAllowed'), {
      status: allowed > 0 ? 'True' : 'False',
      reason: allowed > 0 ? 'SufficientPods' : 'InsufficientPods',
    });
  }
});

t.test('an eviction under way counts until the pod goes, or for two minutes', async (t) => {
  await using cluster = await started({ minAvailable: 2 }, 4);
  const disruptedPods = { 'web-0': '2026-01-01T00:00:00Z' };
  await cluster.patchStatus(poddisruptionbudgets, key, { disruptionsAllowed: 1, disruptedPods });
  await cluster.settle();
  t.match(await statusOf(cluster), { disruptionsAllowed: 1, currentHealthy: 3 });
  await cluster.advance(125);
  t.match(await statusOf(cluster), { disruptionsAllowed: 2, currentHealthy: 4 });
  t.equal((await statusOf(cluster))?.disruptedPods, undefined);
});

t.test('fails safe when the owners cannot be asked', async (t) => {
  await using cluster = await started({ maxUnavailable: 1 }, 4);
  await cluster.client.delete(replicasets, key);
  await cluster.patch(poddisruptionbudgets, key, { metadata: { labels: { touched: '' } } });
  await cluster.settle();
  const status = await statusOf(cluster);
  t.equal(status?.disruptionsAllowed, 0);
  t.equal(findCondition(status?.conditions, 'DisruptionAllowed')?.reason, 'SyncFailed');
});

t.test('aggregates the rules of selected cluster roles', async (t) => {
  const role = (name: string, verb: string, aggregate: boolean): ClusterRole => ({
    metadata: { name, labels: aggregate ? { 'to-view': 'true' } : {} },
    rules: [{ apiGroups: [''], resources: ['pods'], verbs: [verb] }],
  });
  const view: ClusterRole = {
    metadata: { name: 'view' },
    aggregationRule: { clusterRoleSelectors: [{ matchLabels: { 'to-view': 'true' } }] },
    rules: [],
  };
  t.same(aggregatedRules(view, [role('b', 'list', true), role('a', 'get', true), role('c', 'delete', false)]), [
    { apiGroups: [''], resources: ['pods'], verbs: ['get'] },
    { apiGroups: [''], resources: ['pods'], verbs: ['list'] },
  ]);
  await using cluster = new TestCluster({ controllers: ['clusterrole-aggregation-controller'] });
  cluster.client.seed(clusterroles, view, role('a', 'get', true));
  await cluster.start();
  t.equal((await cluster.get(clusterroles, 'view')).rules?.length, 1);
  cluster.client.seed(clusterroles, role('b', 'list', true));
  await cluster.settle();
  t.equal((await cluster.get(clusterroles, 'view')).rules?.length, 2);
});

t.test('follows the scale of a custom owner, whatever owns a finished pod', async (t) => {
  const databases = customKind('Database', ['scale']);
  await using cluster = new TestCluster({ controllers: ['disruption-controller'], resources: () => [databases] });
  const metadata = { name: 'web', namespace: 'default', labels };
  const [database] = cluster.client.seed(databases, { metadata, spec: { replicas: 1 } });
  for (const [phase, kind, uid] of [
    ['Running', 'Database', database!.metadata!.uid],
    ['Succeeded', 'Backup', 'other'],
  ]) {
    const ownerReferences = [{ ...makeControllerReference(databases, database!), kind, uid }];
    cluster.client.seed(pods, pod(phase, {}, { labels, ownerReferences }, { phase }));
  }
  cluster.client.seed(poddisruptionbudgets, {
    metadata,
    spec: { selector: { matchLabels: labels }, maxUnavailable: 1 },
  });
  await cluster.start();
  t.equal((await statusOf(cluster))?.expectedPods, 1);
  await cluster.client.update(databases, { ...database, spec: { replicas: 3 } });
  await cluster.advance(10);
  t.equal((await statusOf(cluster))?.expectedPods, 3);
});

t.test('a pod that loses its label no longer counts', async (t) => {
  await using cluster = await started({ minAvailable: 3 }, 4);
  await cluster.patch(pods, { ...key, name: 'web-0' }, { metadata: { labels: null } });
  await cluster.advance(1);
  t.match(await statusOf(cluster), { currentHealthy: 3, disruptionsAllowed: 0 });
});
