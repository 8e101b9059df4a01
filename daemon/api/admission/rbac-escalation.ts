import type { Identity } from '../../apimachinery/identity.ts';
import { equalJson } from '../../apimachinery/json-value.ts';
import type { KubernetesObject } from '../../apimachinery/resource.ts';
import type { ClusterRole, ClusterRoleBinding, PolicyRule } from '../../apimachinery/types/rbac-v1.ts';
import type { AuthorizerChain } from '../authorization/authorizer.ts';
import { uncovered } from '../authorization/policy-rule.ts';
import type { RbacAuthorizer } from '../authorization/rbac.ts';
import { forbidden, notFound } from '../status-errors.ts';
import type { AdmissionPlugin, AdmissionRequest } from './admission.ts';

const group = 'rbac.authorization.k8s.io';

const everything: readonly PolicyRule[] = [
  { verbs: ['*'], apiGroups: ['*'], resources: ['*'] },
  { verbs: ['*'], nonResourceURLs: ['*'] },
];

/** The garbage collector changes owners and finalizers of roles and bindings whose permissions it does not have. */
export const isOnlyCollected = (object: KubernetesObject, old: KubernetesObject): boolean =>
  equalJson(object, old, new Set(['metadata'])) &&
  equalJson(object.metadata, old.metadata, new Set(['ownerReferences', 'finalizers', 'managedFields']));

/** No one gives away permissions that are not their own, unless allowed to `escalate` a role or `bind` it. */
export function rbacEscalation(rbac: () => RbacAuthorizer, authorizer: () => AuthorizerChain): AdmissionPlugin {
  return {
    name: 'RBACEscalation',
    operations: ['CREATE', 'UPDATE'],
    resources: ['roles', 'clusterroles', 'rolebindings', 'clusterrolebindings'].map((name) => `${name}.${group}`),
    async validate(request) {
      const { identity, row, namespace, object, old } = request;
      if (identity.groups.includes('system:masters')) return;
      if (old !== undefined && isOnlyCollected(object!, old)) return;
      if (row.handle.resource === 'roles' || row.handle.resource === 'clusterroles') {
        // A creation has no name in its path, so a permission for certain names does not cover it.
        if (await may(request, 'escalate', row.handle.resource, old === undefined ? '' : request.name)) return;
        check(request, (object as ClusterRole).rules ?? [], namespace);
        // Selectors can gather the rules of any role.
        const gathers = [object, old].some((role) => (role as ClusterRole | undefined)?.aggregationRule !== undefined);
        if (gathers && uncovered(rbac().rulesFor(identity, '').rules, everything).length > 0) {
          throw forbidden(row.handle, request.name, 'must have cluster-admin privileges to use the aggregationRule');
        }
        return;
      }
      const { roleRef } = object as ClusterRoleBinding;
      if (await may(request, 'bind', roleRef.kind === 'ClusterRole' ? 'clusterroles' : 'roles', roleRef.name)) return;
      const rules = rbac().rulesOf(roleRef, namespace);
      if (rules === undefined) throw notFound(row.handle, roleRef.name);
      check(request, rules, namespace);
    },
  };

  function check(request: AdmissionRequest, rules: readonly PolicyRule[], namespace: string): void {
    const owned = rbac().rulesFor(request.identity, namespace).rules;
    const missing = uncovered(owned, rules);
    if (missing.length > 0) refuse(request, request.identity, missing);
  }

  function may(
    { identity, namespace }: AdmissionRequest,
    verb: string,
    resource: string,
    name: string,
  ): Promise<boolean> {
    return authorizer().allows({
      identity,
      verb,
      resource: { group, version: 'v1', resource, subresource: '', namespace, name },
    });
  }
}

function refuse({ row, name, object }: AdmissionRequest, identity: Identity, missing: readonly PolicyRule[]): never {
  const groups = identity.groups.map((entry) => JSON.stringify(entry)).join(' ');
  // The verbs for one resource stand together.
  const compact = new Map<string, PolicyRule>();
  for (const rule of missing) {
    const key = describe(rule.nonResourceURLs ? rule : { ...rule, verbs: [] });
    compact.set(key, { ...rule, verbs: [...(compact.get(key)?.verbs ?? []), ...rule.verbs] });
  }
  const lines = [...compact.values()].map(describe).sort().join('\n');
  throw forbidden(
    row.handle,
    name || (object?.metadata?.name ?? ''),
    `user ${JSON.stringify(identity.name)} (groups=[${groups}]) is attempting to grant RBAC permissions not currently held:\n${lines}`,
  );
}

/** A rule as Kubernetes prints it: `{APIGroups:["apps"], Resources:["deployments"], Verbs:["get"]}`. */
function describe(rule: PolicyRule): string {
  const parts: string[] = [];
  const add = (label: string, values: readonly string[] | undefined): void => {
    if ((values ?? []).length > 0) parts.push(`${label}:[${values!.map((value) => JSON.stringify(value)).join(' ')}]`);
  };
  add('APIGroups', rule.apiGroups);
  add('Resources', rule.resources);
  add('ResourceNames', rule.resourceNames);
  add('NonResourceURLs', rule.nonResourceURLs);
  add('Verbs', rule.verbs);
  return `{${parts.join(', ')}}`;
}
