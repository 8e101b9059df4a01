import type { ApiError } from '../../../../../daemon/apimachinery/api-error.ts';
import { makeControllerReference } from '../../../../../daemon/apimachinery/owner-reference.ts';
import { crdOf, customKind } from '../../../../../daemon/apimachinery/testing/custom-kind.ts';
import { pod, podTemplate, workload } from '../../../../../daemon/apimachinery/testing/objects.ts';
import { formatTime } from '../../../../../daemon/apimachinery/time.ts';
import type { PodDisruptionBudgetSpec } from '../../../../../daemon/apimachinery/types/policy-v1.ts';
import * as resources from '../../../../../daemon/apimachinery/types/resources.ts';
import type { ScenarioCluster } from '../cluster.ts';
import type { Scenarios } from '../scenario.ts';

const { customresourcedefinitions, daemonsets, deployments, poddisruptionbudgets, pods, replicasets, statefulsets } =
  resources;
const databases = customKind('Database', ['scale']);
const widgets = customKind('Widget');

const budget = (cluster: ScenarioCluster, app: string, spec: PodDisruptionBudgetSpec, name = app): Promise<unknown> =>
  cluster.create(poddisruptionbudgets, { metadata: { name }, spec: { selector: { matchLabels: { app } }, ...spec } });

async function evict(cluster: ScenarioCluster, name: string): Promise<void> {
  const metadata = { namespace: 'default', name };
  const eviction = cluster.client.createSubresource(pods, metadata, 'eviction', { metadata });
  cluster.note(
    `eviction of ${name}`,
    await eviction.then(
      () => 'done',
      (error: ApiError) => error.reason,
    ),
  );
}

export const scenarios: Scenarios = {
  'each kind of owner': {
    ignore: /^(?!(Events of )?PodDisruptionBudget|Notes)/,
    async setup(cluster) {
      for (const kind of [databases, widgets]) await cluster.create(customresourcedefinitions, crdOf(kind));
    },
    async run(cluster) {
      const custom = async (kind: typeof databases, name: string, replicas: number) =>
        makeControllerReference(kind, await cluster.create(kind, { metadata: { name }, spec: { replicas } }));
      const owners = {
        database: await custom(databases, 'database', 3),
        zero: await custom(databases, 'zero', 0),
        widget: await custom(widgets, 'widget', 3),
        unknown: { apiVersion: 'unknown.example/v1', kind: 'Thing', name: 'thing', uid: 'thing', controller: true },
      };
      for (const [app, owner] of Object.entries(owners))
        for (const index of [0, 1, 2])
          await cluster.create(pods, pod(`${app}-${index}`, {}, { labels: { app }, ownerReferences: [owner] }));
      await cluster.create(replicasets, {
        ...workload('below', { replicas: 2 }),
        metadata: { name: 'below', ownerReferences: [owners.database] },
      });
      await cluster.create(deployments, workload('web', { replicas: 4 }));
      await cluster.create(statefulsets, workload('set', { replicas: 3 }));
      await cluster.create(daemonsets, workload('agent', {}));
      await cluster.quiet();
      for (const app of [...Object.keys(owners), 'below', 'web', 'agent'])
        await budget(cluster, app, { maxUnavailable: 1 });
      await budget(cluster, 'set', { minAvailable: '50%' });
      await cluster.settle('created');
      await evict(cluster, 'database-0');
      await evict(cluster, 'database-1');
      await cluster.patch(deployments, 'web', { spec: { template: podTemplate('web', { image: 'unready' }) } });
      await cluster.patch(poddisruptionbudgets, 'set', { spec: { minAvailable: '10%' } });
      await cluster.settle('disrupted');
    },
  },
  'pods without an owner': {
    async run(cluster) {
      const add = (name: string, app = name, image = 'app') =>
        cluster.create(pods, pod(name, { image }, { labels: { app } }));
      for (const name of ['constructor', 'unlimited', 'unmanaged', 'twice', 'spared', 'stale', 'pressed'])
        await add(name);
      for (const [index, image] of ['app', 'app', 'unready', 'pending', 'exit:0', 'exit:1'].entries())
        await add(`mixed-${index}`, 'mixed', image);
      await cluster.quiet();
      for (const app of ['constructor', 'mixed', 'nobody', 'twice', 'spared'])
        await budget(cluster, app, { minAvailable: 1 });
      await budget(cluster, 'twice', { minAvailable: 0 }, 'again');
      await budget(cluster, 'unlimited', {});
      await budget(cluster, 'unmanaged', { maxUnavailable: 1 });
      await budget(cluster, 'no-selector', { minAvailable: 1, selector: undefined });
      await cluster.settle('created');
      const almostExpired = formatTime(new Date(Date.now() - 112_000));
      await cluster.patchStatus(poddisruptionbudgets, 'spared', {
        disruptedPods: { spared: almostExpired, gone: almostExpired },
      });
      for (const [name, reason] of Object.entries({
        stale: 'PreemptionByScheduler',
        pressed: 'TerminationByKubelet',
      })) {
        const conditions = [{ type: 'DisruptionTarget', status: 'True', reason, lastTransitionTime: almostExpired }];
        await cluster.patchStatus(pods, name, { conditions });
      }
      await cluster.patch(pods, 'twice', { metadata: { labels: { touched: 'yes' } } });
      for (const name of ['mixed-2', 'mixed-0', 'mixed-1', 'mixed-4']) await evict(cluster, name);
      await cluster.settle('marked');
      await cluster.sleep(8000);
      await budget(cluster, 'all', { minAvailable: 1, selector: {} });
      await cluster.settle('expired');
    },
  },
};
