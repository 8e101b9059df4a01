// The default roles and bindings as API objects.
import type {
  ClusterRole,
  ClusterRoleBinding,
  PolicyRule,
  Role,
  RoleBinding,
  Subject,
} from '../../apimachinery/types/rbac-v1.ts';
import { clusterRoles, type DefaultBinding, type DefaultRole } from './default-roles.ts';

const group = 'rbac.authorization.k8s.io';
const bootstrapLabel = { 'kubernetes.io/bootstrapping': 'rbac-defaults' };
export const autoUpdate = 'rbac.authorization.kubernetes.io/autoupdate';

function metadataOf({
  name,
  namespace,
  labels,
}: {
  name: string;
  namespace?: string;
  labels?: Readonly<Record<string, string>>;
}) {
  return {
    name,
    ...(namespace === undefined ? {} : { namespace }),
    labels: { ...bootstrapLabel, ...labels },
    annotations: { [autoUpdate]: 'true' },
  };
}

export function roleObject(role: DefaultRole): ClusterRole | Role {
  return {
    metadata: metadataOf(role),
    rules: role.aggregates === undefined ? role.rules.map((rule) => ({ ...rule })) : aggregated(role.aggregates),
    ...(role.aggregates === undefined
      ? {}
      : {
          aggregationRule: {
            clusterRoleSelectors: role.aggregates.map((label) => ({ matchLabels: { [label]: 'true' } })),
          },
        }),
  };
}

/** The rules of the shipped roles that carry one of the labels, and of those they aggregate. */
function aggregated(labels: readonly string[]): PolicyRule[] {
  return clusterRoles
    .filter((role) => labels.some((label) => role.labels?.[label] === 'true'))
    .flatMap((role) => (role.aggregates === undefined ? [...role.rules] : aggregated(role.aggregates)));
}

export function bindingObject(binding: DefaultBinding): ClusterRoleBinding | RoleBinding {
  const subjects: Subject[] = [
    ...(binding.groups ?? []).map((name) => ({ kind: 'Group', apiGroup: group, name })),
    ...(binding.users ?? []).map((name) => ({ kind: 'User', apiGroup: group, name })),
    ...(binding.serviceAccounts ?? []).map((account) => {
      const [namespace, name] = account.split('/') as [string, string];
      return { kind: 'ServiceAccount', namespace, name };
    }),
  ];
  const kind = binding.namespace === undefined ? 'ClusterRole' : (binding.roleKind ?? 'Role');
  return {
    metadata: metadataOf(binding),
    roleRef: { apiGroup: group, kind, name: binding.role },
    ...(subjects.length === 0 ? {} : { subjects }),
  };
}
