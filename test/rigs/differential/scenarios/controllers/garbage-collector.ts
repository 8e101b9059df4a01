import { makeOwnerReference } from '../../../../../daemon/apimachinery/owner-reference.ts';
import type { Resource } from '../../../../../daemon/apimachinery/resource.ts';
import { crdOf, customKind } from '../../../../../daemon/apimachinery/testing/custom-kind.ts';
import { workload } from '../../../../../daemon/apimachinery/testing/objects.ts';
import type { ObjectMeta, OwnerReference } from '../../../../../daemon/apimachinery/types/meta-v1.ts';
import * as resources from '../../../../../daemon/apimachinery/types/resources.ts';
import type { ScenarioCluster } from '../cluster.ts';
import type { Scenarios } from '../scenario.ts';

const { clusterroles, configmaps, customresourcedefinitions, deployments, namespaces } = resources;
const widgets = customKind('Widget');
const held = { finalizers: ['example.com/hold'] };
const ignore = /kube-root-ca|^ClusterRole (admin|edit|view)/;

/** Returns a function that creates an object, and returns a blocking reference to it. */
const creator =
  (cluster: ScenarioCluster, resource: Resource = configmaps) =>
  async (name: string, ownerReferences: OwnerReference[] = [], metadata: ObjectMeta = {}): Promise<OwnerReference> => {
    const object = await cluster.create(resource, { metadata: { name, ownerReferences, ...metadata } });
    return { ...makeOwnerReference(resource, object), blockOwnerDeletion: true };
  };

export const scenarios: Scenarios = {
  'each propagation policy': {
    ignore,
    async run(cluster) {
      const map = creator(cluster);
      const policies = ['Background', 'Foreground', 'Orphan'] as const;
      const keeper = await map('keeper');
      for (const name of policies.map((policy) => policy.toLowerCase())) {
        const owner = await map(name);
        await map(`${name}-leaf`, [await map(`${name}-child`, [owner])], held);
        await map(`${name}-shared`, [owner, keeper]);
        await map(`${name}-loose`, [{ ...owner, blockOwnerDeletion: false }], held);
        await map(`${name}-spared`, [await map(`${name}-sparing`, [owner], { finalizers: ['orphan'] })]);
        await cluster.create(deployments, workload(name, { replicas: 1 }));
      }
      const last = await map('cycle-c', [await map('cycle-b', [await map('cycle-a')])]);
      await cluster.patch(configmaps, 'cycle-a', { metadata: { ownerReferences: [last] } });
      await map('of-terminating', [await map('terminating', [], held)]);
      await cluster.quiet();
      for (const propagationPolicy of policies)
        for (const resource of [configmaps, deployments])
          await cluster.delete(resource, propagationPolicy.toLowerCase(), { propagationPolicy });
      await cluster.delete(configmaps, 'cycle-a', { propagationPolicy: 'Foreground' });
      await cluster.delete(configmaps, 'terminating');
      await cluster.settle('deleted');
      await cluster.patch(configmaps, 'foreground-leaf', { metadata: { ownerReferences: null } });
      await cluster.patch(configmaps, 'terminating', { metadata: { finalizers: null } });
      await cluster.delete(configmaps, 'keeper');
      await cluster.settle('released');
    },
  },
  'references that lead elsewhere': {
    ignore,
    async setup(cluster) {
      await cluster.create(customresourcedefinitions, crdOf(widgets));
      await cluster.create(namespaces, { metadata: { name: 'copy' } });
    },
    async run(cluster) {
      const [map, role, widget] = [creator(cluster), creator(cluster, clusterroles), creator(cluster, widgets)];
      const [owner, global, custom] = [await map('owner'), await role('global'), await widget('custom')];
      const gone = { ...owner, name: 'gone', uid: 'gone' };
      const unknown = { apiVersion: 'unknown.example/v1', kind: 'Thing', name: 'thing', uid: 'thing' };
      await cluster.quiet();
      await map('child', [owner]);
      await map('child', [owner], { namespace: 'copy' });
      await map('wrong-name', [{ ...owner, name: 'other' }]);
      await map('wrong-kind', [{ ...owner, kind: 'Secret' }]);
      await map('wrong-uid', [{ ...owner, uid: 'earlier' }]);
      await map('half-gone', [owner, gone]);
      await map('of-unknown', [unknown, gone]);
      await map('of-global', [global], { namespace: 'copy' });
      await map('of-custom', [custom]);
      await widget('of-map', [owner]);
      await role('of-namespaced', [owner, global]);
      await cluster.settle('created');
      await cluster.delete(configmaps, 'owner');
      await cluster.delete(clusterroles, 'global');
      await cluster.settle('owners deleted');
      await cluster.delete(customresourcedefinitions, 'widgets.example.com');
      await cluster.settle('CRD deleted');
    },
  },
};
