import type { ClusterRole, ClusterRoleBinding, Role, RoleBinding, Subject } from '../../apimachinery/types/rbac-v1.ts';
import type { Column } from '../resources/resource-descriptor.ts';
import { ageColumn, createdAtColumn, nameColumn, text } from './column.ts';

export const roleColumns: readonly Column<Role | ClusterRole>[] = [nameColumn, createdAtColumn];

function subjects(kind: string, show: (subject: Subject) => string) {
  return (binding: RoleBinding | ClusterRoleBinding) =>
    (binding.subjects ?? [])
      .filter((subject) => subject.kind === kind)
      .map(show)
      .join(', ');
}

export const roleBindingColumns: readonly Column<RoleBinding | ClusterRoleBinding>[] = [
  nameColumn,
  text('Role', ({ roleRef }) => `${roleRef.kind}/${roleRef.name}`),
  ageColumn,
  text(
    'Users',
    subjects('User', ({ name }) => name),
    true,
  ),
  text(
    'Groups',
    subjects('Group', ({ name }) => name),
    true,
  ),
  text(
    'ServiceAccounts',
    subjects('ServiceAccount', ({ namespace = '', name }) => `${namespace}/${name}`),
    true,
  ),
];
