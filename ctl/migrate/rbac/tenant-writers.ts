// Finds who, besides administrators and the control plane, could write an object in the old cluster.
import { uncovered } from '../../../daemon/api/authorization/policy-rule.ts';
import type { KubernetesObject, Resource } from '../../../daemon/apimachinery/resource.ts';
import { secrets } from '../../../daemon/apimachinery/types/resources.ts';
import type { ClusterExport } from '../export-file.ts';
import { type Grant, grantsOf } from './access.ts';
import { isComponent, isRbac, policyOf } from './policy.ts';

type Type = Pick<Resource, 'group' | 'resource'>;

const verbs = ['create', 'update', 'patch'];

function allowsWrite(grant: Grant, { group, resource }: Type, { metadata = {} }: KubernetesObject): boolean {
  const { namespace, name } = metadata;
  if (grant.namespace !== undefined && grant.namespace !== namespace) return false;

  const target = { apiGroups: [group], resources: [resource], ...(name && { resourceNames: [name] }) };
  return verbs.some((verb) => uncovered(grant.rules, [{ ...target, verbs: [verb] }]).length === 0);
}

/** Returns a function that names one such subject of an object, if there is any. */
export function tenantWriterFinder({
  resources,
}: Pick<ClusterExport, 'resources'>): (type: Type, object: KubernetesObject) => string | undefined {
  const grants = grantsOf(policyOf(resources.flatMap(({ objects }) => objects.filter(isRbac))));

  // Whoever writes the Secrets of kube-system can get the token of any account there.
  const anySystemSecret = { metadata: { namespace: 'kube-system' } };
  const administrators = new Set(
    grants.filter((grant) => allowsWrite(grant, secrets, anySystemSecret)).map(({ subject }) => subject),
  );
  const isTenant = (subject: string): boolean =>
    !administrators.has(subject) && !isComponent(subject) && !subject.startsWith('ServiceAccount kube-system/');

  const ofTenants = grants.filter(({ subject }) => isTenant(subject));
  return (type, object) => ofTenants.find((grant) => allowsWrite(grant, type, object))?.subject;
}
