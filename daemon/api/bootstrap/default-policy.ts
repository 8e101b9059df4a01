import { copyJson, equalJson } from '../../apimachinery/json-value.ts';
import type { KubernetesObject } from '../../apimachinery/resource.ts';
import type {
  ClusterRole,
  ClusterRoleBinding,
  PolicyRule,
  Role,
  RoleBinding,
  Subject,
} from '../../apimachinery/types/rbac-v1.ts';
import { autoUpdate, bindingObject, roleObject } from '../authorization/default-objects.ts';
import {
  clusterRoleBindings,
  clusterRoles,
  type DefaultRole,
  roleBindings,
  roles,
} from '../authorization/default-roles.ts';
import { uncovered } from '../authorization/policy-rule.ts';
import type { Registry } from '../registry/registry.ts';
import { ensure, reconcileUnlessCached } from './bootstrap.ts';

const group = 'rbac.authorization.k8s.io';

function retiredRulesOf({ metadata }: ClusterRole | Role): readonly PolicyRule[] {
  const isWanted = ({ name, namespace }: DefaultRole): boolean =>
    name === metadata.name && namespace === metadata.namespace;
  return [...roles, ...clusterRoles].find(isWanted)?.retired ?? [];
}

/** Adds the rules and labels that are missing, and removes retired rules; what else is there was put there by someone. */
function mergeRole(current: KubernetesObject, wanted: ClusterRole | Role): KubernetesObject {
  const next = copyJson(current) as ClusterRole;
  if (next.metadata.annotations?.[autoUpdate] === 'false') return next;
  next.metadata.labels = { ...next.metadata.labels, ...wanted.metadata.labels };
  if ((wanted as ClusterRole).aggregationRule !== undefined) return next;
  for (const retired of retiredRulesOf(wanted)) next.rules = next.rules?.filter((rule) => !equalJson(rule, retired));
  const missing = uncovered(next.rules ?? [], wanted.rules ?? []);
  if (missing.length > 0) next.rules = [...(next.rules ?? []), ...missing];
  return next;
}

function mergeBinding(current: KubernetesObject, wanted: ClusterRoleBinding | RoleBinding): KubernetesObject {
  const next = copyJson(current) as ClusterRoleBinding;
  if (next.metadata.annotations?.[autoUpdate] === 'false') return next;
  const key = (subject: Subject) => `${subject.kind}/${subject.namespace ?? ''}/${subject.name}`;
  const known = new Set((next.subjects ?? []).map(key));
  const missing = (wanted.subjects ?? []).filter((subject) => !known.has(key(subject)));
  if (missing.length > 0) next.subjects = [...(next.subjects ?? []), ...missing];
  return next;
}

/** Brings the shipped roles and bindings to the cluster. */
export async function reconcileDefaultPolicy(registry: Registry): Promise<void> {
  await each(registry, 'clusterroles', clusterRoles.map(roleObject), mergeRole);
  await each(registry, 'clusterrolebindings', clusterRoleBindings.map(bindingObject), mergeBinding);
  await each(registry, 'roles', roles.map(roleObject), mergeRole);
  await each(registry, 'rolebindings', roleBindings.map(bindingObject), mergeBinding);
}

async function each<T extends KubernetesObject>(
  registry: Registry,
  resource: string,
  objects: readonly T[],
  merge: (current: KubernetesObject, wanted: T) => KubernetesObject,
): Promise<void> {
  const row = registry.require(group, 'v1', resource);
  await Promise.all(
    objects.map(async (object) => {
      const { namespace = '', name = '' } = object.metadata ?? {};
      const present = registry.objects.cached(row, namespace === '' ? name : `${namespace}/${name}`) !== undefined;
      if (!present) await ensure(registry, group, 'v1', resource, object);
      else await reconcileUnlessCached(registry, group, 'v1', resource, object, (current) => merge(current, object));
    }),
  );
}
