import { crdOf, customKind } from '../../../../../daemon/apimachinery/testing/custom-kind.ts';
import { pod } from '../../../../../daemon/apimachinery/testing/objects.ts';
import * as resources from '../../../../../daemon/apimachinery/types/resources.ts';
import { until } from '../../../../../daemon/lib/testing/eventually.ts';
import type { Scenarios } from '../scenario.ts';

const { apiservices, configmaps, customresourcedefinitions, namespaces, pods, serviceaccounts } = resources;
const widgets = customKind('Widget');
/** Upstream starts five seconds after a deletion, and looks at finalizers every eight. */
const quietMs = 10_000;
const ignore = /kube-root-ca.crt \.data|^APIService/;

export const scenarios: Scenarios = {
  'pods go first, and finalizers hold the rest': {
    ignore,
    known: [
      {
        line: /Namespace pod .status.conditions.Namespace(DeletionContentFailure|ContentRemaining)/,
        why: 'A terminating pod is reported as remaining; upstream reports a failure, and that all content is removed.',
      },
    ],
    compare: [serviceaccounts],
    async setup(cluster) {
      await cluster.create(customresourcedefinitions, crdOf(widgets));
    },
    async run(cluster) {
      const names = ['plain', 'pod', 'held', 'foreign', 'foreign-only'];
      const finalizers = ['example.com/hold'];
      for (const name of names) {
        const created = await cluster.create(namespaces, {
          metadata: { name },
          spec: name === 'foreign' ? { finalizers } : {},
        });
        if (name === 'foreign-only')
          await cluster.client.update(namespaces, { ...created, spec: { finalizers } }, { subresource: 'finalize' });
        const metadata = { namespace: name, name: 'content', ...(name === 'held' && { finalizers }) };
        await cluster.create(configmaps, { metadata });
        await cluster.create(widgets, { metadata });
      }
      await cluster.quiet();
      await cluster.create(pods, pod('slow', { terminationGracePeriodSeconds: 4 }, { namespace: 'pod' }));
      cluster.kubelets.holds = () => true;
      await cluster.quiet();
      for (const name of names) await cluster.delete(namespaces, name);
      await cluster.settle('deleted', quietMs);
      cluster.kubelets.holds = () => false;
      await cluster.patch(configmaps, 'held/content', { metadata: { finalizers: null } });
      await cluster.settle('partly released', quietMs);
    },
  },
  'an unavailable aggregated API holds it': {
    ignore,
    async run(cluster) {
      const name = 'v1.away.example';
      const service = { namespace: 'default', name: 'missing' };
      await cluster.create(apiservices, {
        metadata: { name },
        spec: { group: 'away.example', version: 'v1', groupPriorityMinimum: 1, versionPriority: 1, service },
      });
      await until(async () => (await cluster.get(apiservices, name)).status?.conditions?.[0]);
      await cluster.create(namespaces, { metadata: { name: 'doomed' } });
      await cluster.create(configmaps, { metadata: { namespace: 'doomed', name: 'content' } });
      await cluster.delete(namespaces, 'doomed');
      await cluster.settle('held', quietMs);
      await cluster.delete(apiservices, name);
      await cluster.until(
        'the namespace to go',
        async () =>
          (await cluster.client.list(namespaces, { fieldSelector: 'metadata.name=doomed' })).items.length === 0,
      );
      await cluster.settle('released');
    },
  },
};
