import { clusterroles, definePlugin, namespaces, networkpolicies, resourcequotas, rolebindings } from 'balsa/sdk';

const owns = [networkpolicies, resourcequotas, rolebindings];
const metadata = { name: 'team', labels: { 'example.com/team-defaults': 'true' } };

// Isolates each namespace with the label example.com/team, gives it a quota, and lets the group of that name edit it.
export default definePlugin({
  permissions: [
    { resource: clusterroles, verbs: ['bind'], names: ['edit'] },
    ...owns.map((resource) => ({ resource, verbs: ['deletecollection'] as const })),
  ],
  controller: {
    resource: namespaces,
    owns,
    async reconcile({ metadata: { name, labels } }, { apply, client }) {
      const team = labels?.['example.com/team'];
      if (!team) {
        const applied = { namespace: name, labelSelector: 'example.com/team-defaults' };
        for (const resource of owns) await client.deleteCollection<object>(resource, applied);
        return;
      }
      await apply(networkpolicies, { metadata, spec: { podSelector: {}, ingress: [{ from: [{ podSelector: {} }] }] } });
      await apply(resourcequotas, { metadata, spec: { hard: { pods: '50', 'requests.storage': '100Gi' } } });
      await apply(rolebindings, {
        metadata,
        subjects: [{ kind: 'Group', name: team }],
        roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name: 'edit' },
      });
    },
  },
});
