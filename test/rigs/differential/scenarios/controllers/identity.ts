import { formatTime } from '../../../../../daemon/apimachinery/time.ts';
import * as resources from '../../../../../daemon/apimachinery/types/resources.ts';
import type { Scenarios } from '../scenario.ts';

const { clusterroles, configmaps, namespaces, secrets, serviceaccounts } = resources;

export const scenarios: Scenarios = {
  'service accounts, tokens and the root CA': {
    ignore: /\.data\.(ca\.crt|token)/,
    known: [{ line: /bootstrap.*oddish/, why: 'An expiration that cannot be read is no order to delete.' }],
    async run(cluster) {
      const settle = async (label: string): Promise<void> => {
        await cluster.quiet();
        for (const { metadata, data = {} } of (await cluster.client.list(secrets, { namespace: 'default' })).items)
          cluster.note(metadata.name!, {
            hasCa: data['ca.crt'] === btoa(cluster.ca.cert),
            tokenParts: atob(data['token'] ?? '').split('.').length,
          });
        const { items } = await cluster.client.list(secrets, { namespace: 'kube-system' });
        cluster.note('kube-system', Object.fromEntries(items.map(({ metadata }) => [metadata.name, true])));
        cluster.note(
          'published',
          (await cluster.get(configmaps, 'team/kube-root-ca.crt')).data?.['ca.crt'] === cluster.ca.cert,
        );
        await cluster.settle(label);
      };
      const token = (name: string, account: string, stringData = {}, uid?: string) => {
        const annotations = {
          'kubernetes.io/service-account.name': account,
          ...(uid && { 'kubernetes.io/service-account.uid': uid }),
        };
        return cluster.create(secrets, {
          metadata: { name, annotations },
          type: 'kubernetes.io/service-account-token',
          stringData,
        });
      };
      await cluster.create(namespaces, { metadata: { name: 'team' } });
      await cluster.create(serviceaccounts, {
        metadata: { name: 'robot' },
        secrets: [{ name: 'listed' }, { name: 'other' }],
      });
      await cluster.create(serviceaccounts, { metadata: { name: 'leaver' } });
      await token('listed', 'robot');
      await token('filled', 'robot', { token: 'mine', 'ca.crt': 'old', extra: 'kept' });
      await token('restored', 'robot', {}, 'earlier');
      await token('of-nobody', 'nobody');
      await token('of-leaver', 'leaver');
      const after = (ms: number): string => formatTime(new Date(Date.now() + ms));
      for (const [id, expiration] of Object.entries({
        passed: after(-1000),
        sooner: after(1500),
        future: after(3600_000),
        always: '',
        oddish: 'tomorrow',
      })) {
        const metadata = { namespace: 'kube-system', name: `bootstrap-token-${id}` };
        await cluster.create(secrets, { metadata, type: 'bootstrap.kubernetes.io/token', stringData: { expiration } });
      }
      await settle('created');
      await cluster.delete(secrets, 'listed');
      await cluster.delete(serviceaccounts, 'leaver');
      await cluster.delete(serviceaccounts, 'team/default');
      await cluster.delete(configmaps, 'kube-root-ca.crt');
      await cluster.patch(secrets, 'filled', { data: { token: null } });
      await cluster.patch(configmaps, 'team/kube-root-ca.crt', {
        metadata: { annotations: null },
        data: { 'ca.crt': 'other', more: 'x' },
      });
      await settle('damaged');
    },
  },
  'ClusterRoles are aggregated': {
    ignore: /^ClusterRole (admin|edit|view)/,
    known: [
      { line: /lonely .rules/, why: 'An aggregated role grants only what it selects, also when that is nothing.' },
    ],
    async run(cluster) {
      const role = (name: string, to: string, verbs: string[], ...from: string[]) =>
        cluster.create(clusterroles, {
          metadata: { name, labels: { to } },
          rules: verbs.map((verb) => ({ apiGroups: [''], resources: ['pods'], verbs: [verb] })),
          ...(from.length > 0 && {
            aggregationRule: { clusterRoleSelectors: from.map((to) => ({ matchLabels: { to } })) },
          }),
        });
      await role('b', 'middle', ['list', 'get']);
      await role('a', 'middle', ['get']);
      await role('c', 'side', ['watch']);
      await role('middle', 'top', ['delete'], 'middle');
      await role('top', 'top', [], 'side', 'top');
      await role('lonely', 'none', ['patch'], 'nobody');
      await cluster.quiet();
      cluster.note('order', (await cluster.get(clusterroles, 'top')).rules?.map(({ verbs }) => verbs).join());
      await cluster.settle('created');
      await cluster.delete(clusterroles, 'a');
      await cluster.patch(clusterroles, 'b', { metadata: { labels: null } });
      await cluster.settle('withdrawn');
    },
  },
};
