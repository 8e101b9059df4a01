import type { Registry } from '../registry/registry.ts';
import type { AdmissionPlugin } from './admission.ts';

const policyGroup = 'admissionregistration.k8s.io';
const clusterPolicies = [
  'mutatingwebhookconfigurations',
  'validatingwebhookconfigurations',
  'mutatingadmissionpolicies',
  'mutatingadmissionpolicybindings',
  'validatingadmissionpolicies',
  'validatingadmissionpolicybindings',
];
const namespacePolicies = ['resourcequotas', 'limitranges'];
/** Heartbeats go on. */
const exemptResources: ReadonlySet<string> = new Set(['leases', 'nodes']);

/** A webhook configuration, policy, quota or limit range that cannot be read refuses what it might have refused. */
export function unreadablePolicies(registry: () => Registry): AdmissionPlugin {
  const unreadable = (group: string, resource: string, namespace: string) =>
    registry()
      .hub.cacheOf(registry().require(group, 'v1', resource))
      .unreadableIn(namespace);
  return {
    name: 'UnreadablePolicies',
    operations: ['CREATE', 'UPDATE', 'DELETE', 'CONNECT'],
    seesAll: true,
    validate({ operation, row, namespace, identity }) {
      if (registry().hub.usage.unreadableCount === 0) return;
      const { group, resource } = row.handle;
      if (group === policyGroup || exemptResources.has(resource) || identity.name === 'system:apiserver') return;
      const local = operation === 'CREATE' && namespace !== '' ? namespacePolicies : [];
      const found = [
        ...clusterPolicies.map((policies) => unreadable(policyGroup, policies, '')),
        ...local.map((policies) => unreadable('', policies, namespace)),
      ].find((one) => one !== undefined);
      if (found !== undefined) throw found.error();
    },
  };
}
