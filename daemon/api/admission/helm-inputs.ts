// Balsa's helm is a cluster-admin, and acts on Secrets and ConfigMaps that a namespace's users can write: release records and values.
import {
  type HelmChartConfig,
  helmAccount,
  helmchartconfigs,
  helmcharts,
  untrustedLabel,
} from '../../apimachinery/balsa/helm-chart.ts';
import type { Identity } from '../../apimachinery/identity.ts';
import type { AuthorizerChain } from '../authorization/authorizer.ts';
import type { Registry } from '../registry/registry.ts';
import type { ResourceDescriptor } from '../resources/resource-descriptor.ts';
import type { AdmissionPlugin } from './admission.ts';
import { everything } from './helm-chart-access.ts';
import { isOnlyCollected } from './rbac-escalation.ts';

const resources = ['secrets', 'configmaps'];
const helmUser = `system:serviceaccount:${helmAccount.namespace}:${helmAccount.name}`;

const mayWriteRecords = { verb: '*', resource: everything };
/**
 * A user who may create Secrets in helm's namespace is trusted with values, because that right is enough to get a token
 * of helm's service account. Operators that manage Secrets have this right.
 */
const mayWriteValues = {
  verb: 'create',
  resource: { ...everything, group: '', version: 'v1', resource: 'secrets', namespace: helmAccount.namespace },
};

function isNamedForValues(registry: Registry, namespace: string, name: string): boolean {
  return [helmcharts, helmchartconfigs].some(({ group, version, resource }) => {
    const row = registry.row(group, version, resource);
    return (row ? registry.hub.cacheOf(row).list(namespace) : []).some(({ object }) =>
      (object as HelmChartConfig).spec?.valuesSecrets?.some((secret) => secret.name === name),
    );
  });
}

/**
 * Labels a Helm release record or a Secret with chart values as untrusted if its writer has fewer rights than helm.
 * Such a user cannot remove the label.
 */
export function helmInputs(registry: () => Registry, authorizer: () => AuthorizerChain): AdmissionPlugin {
  return {
    name: 'HelmInputs',
    operations: ['CREATE', 'UPDATE'],
    resources,
    async admit({ identity, row, namespace, name, object, old }) {
      const labels = object?.metadata?.labels;
      const isRecord = labels?.['owner'] === 'helm';
      const hasValues = (): boolean => row.storage === 'secrets' && isNamedForValues(registry(), namespace, name);
      if (!(isRecord || hasValues()) || (old !== undefined && isOnlyCollected(object!, old))) return;
      if (await authorizer().allows({ identity, ...(isRecord ? mayWriteRecords : mayWriteValues) })) return;
      object!.metadata = { ...object!.metadata, labels: { ...labels, [untrustedLabel]: 'true' } };
    },
  };
}

/**
 * If Balsa's helm lists Secrets or ConfigMaps by label, as it does to read release records, extends the selector to
 * exclude untrusted ones. The Helm controller checks the records before it runs helm, but a user could replace a record
 * between that check and helm's read.
 */
export function withoutUntrustedRecords(
  identity: Identity,
  row: ResourceDescriptor,
  query: URLSearchParams,
): URLSearchParams {
  if (identity.name !== helmUser || !resources.includes(row.storage)) return query;
  const selector = query.get('labelSelector');
  if (!selector) return query;
  const narrowed = new URLSearchParams(query);
  narrowed.set('labelSelector', `${selector},!${untrustedLabel}`);
  return narrowed;
}
