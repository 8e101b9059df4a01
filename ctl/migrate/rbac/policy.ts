// Lists Balsa's default roles and bindings, and decides which default ones of the old cluster were edited and so replace Balsa's.
import { autoUpdate, bindingObject, roleObject } from '../../../daemon/api/authorization/default-objects.ts';
import * as defaults from '../../../daemon/api/authorization/default-roles.ts';
import { uncovered } from '../../../daemon/api/authorization/policy-rule.ts';
import { equalJson } from '../../../daemon/apimachinery/json-value.ts';
import type { KubernetesObject } from '../../../daemon/apimachinery/resource.ts';
import type { ClusterRole, RoleBinding, Subject } from '../../../daemon/apimachinery/types/rbac-v1.ts';
import { editedFields } from '../edits/edited-fields.ts';
import { describeObject } from '../export-file.ts';

/** A role or a binding, with its `kind`. */
export type RbacObject = KubernetesObject &
  Partial<Pick<ClusterRole, 'rules' | 'aggregationRule'> & Pick<RoleBinding, 'roleRef' | 'subjects'>>;
/** Roles and bindings, keyed by the result of `describeObject`. */
export type Policy = ReadonlyMap<string, RbacObject>;

export const isRbac = ({ apiVersion = '' }: KubernetesObject): boolean =>
  apiVersion.startsWith('rbac.authorization.k8s.io/');

/** A later object replaces an earlier one of its name. */
export const policyOf = (objects: readonly RbacObject[]): Policy =>
  new Map(objects.map((object) => [describeObject(object), object]));

let builtDefaults: Policy | undefined;
export function defaultPolicy(): Policy {
  builtDefaults ??= policyOf([
    ...defaults.clusterRoles.map((role) => ({ ...roleObject(role), kind: 'ClusterRole' })),
    ...defaults.roles.map((role) => ({ ...roleObject(role), kind: 'Role' })),
    ...defaults.clusterRoleBindings.map((binding) => ({ ...bindingObject(binding), kind: 'ClusterRoleBinding' })),
    ...defaults.roleBindings.map((binding) => ({ ...bindingObject(binding), kind: 'RoleBinding' })),
  ]);
  return builtDefaults;
}

export const roleNameOf = ({ metadata, roleRef }: RbacObject): string =>
  `${roleRef?.kind} ${roleRef?.kind === 'Role' ? `${metadata?.namespace}/` : ''}${roleRef?.name}`;

/** Returns a binding's subjects, such as `User jane` or `ServiceAccount shop/web`. */
export const subjectsOf = ({ metadata, subjects }: RbacObject): string[] =>
  (subjects ?? []).map(({ kind, name, namespace = metadata?.namespace }: Subject) =>
    kind === 'ServiceAccount'
      ? `${kind} ${namespace}/${name}`
      : `${kind} ${name}`.replace(/^User system:serviceaccount:([^:]+):/, 'ServiceAccount $1/'),
  );

/**
 * Whether a role or binding belongs to a system component, such as the scheduler. Such objects differ between
 * Kubernetes releases, and from Balsa's own.
 */
export const isOfComponent = ({ metadata }: KubernetesObject): boolean =>
  /^(system:(controller:.*|:.*|kube-(scheduler|controller-manager)|volume-scheduler|node|node-proxier|coredns|balsa-.*)|coredns|kubeadm:.*)$/.test(
    metadata?.name ?? '',
  );

export const isComponent = (subject: string): boolean =>
  /^(User (system:(kube-(proxy|scheduler|controller-manager)|k3s-controller|apiserver)|k3s-cloud-controller-manager|kube-apiserver(-kubelet-client)?)|Group system:(nodes|bootstrappers.*))$/.test(
    subject,
  );

/**
 * Whether a user has edited a default role or binding. `managedFields` can miss an edit: when a later release adds to
 * an edited list, kube-apiserver becomes the list's manager. So the content is also compared with Balsa's default.
 */
export function isEditedRbac(object: RbacObject): boolean {
  if (editedFields(object).length > 0 || object.metadata?.annotations?.[autoUpdate] === 'false') return true;
  const subjects = subjectsOf(object).sort();
  if (object.metadata?.labels?.['kubernetes.io/bootstrapping'] !== 'rbac-defaults') return false;
  if (isOfComponent(object))
    return subjects.some((subject) => !isComponent(subject) && !subject.startsWith('ServiceAccount kube-system/'));
  const ours = defaultPolicy().get(describeObject(object));
  if (ours === undefined || !equalJson(subjects, subjectsOf(ours).sort())) return true;
  if (!equalJson(object.aggregationRule, ours.aggregationRule)) return true;
  if (!equalJson(object.metadata.labels, ours.metadata?.labels)) return true;
  const rules = object.rules ?? [];
  const isEmptied = rules.length === 0 && ours.rules !== undefined;
  return object.aggregationRule === undefined && (isEmptied || uncovered(ours.rules ?? [], rules).length > 0);
}

/**
 * If an imported role or binding belongs to a system component, adds the rules or subjects that Balsa's default of the
 * same name has and the object lacks. Balsa's own components run with those rights.
 */
export function withRightsOfComponents(object: RbacObject): RbacObject {
  const ours = isOfComponent(object) ? defaultPolicy().get(describeObject(object)) : undefined;
  if (ours === undefined) return object;
  const rules = uncovered(object.rules ?? [], ours.rules ?? []);
  const subjects = (ours.subjects ?? []).filter((_, index) => !subjectsOf(object).includes(subjectsOf(ours)[index]!));
  if (rules.length > 0) return { ...object, rules: [...(object.rules ?? []), ...rules] };
  return subjects.length > 0 ? { ...object, subjects: [...(object.subjects ?? []), ...subjects] } : object;
}
