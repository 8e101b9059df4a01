import { clusterrolebindings, clusterroles, rolebindings, roles } from '../../apimachinery/types/resources.ts';
import { defaultRole, defaultRoleBinding } from './defaults/rbac.ts';
import { defineResource } from './define-resource.ts';
import type { ResourceDescriptor } from './resource-descriptor.ts';

/** The group rbac.authorization.k8s.io, v1. */
export const rbacRows: readonly ResourceDescriptor[] = [
  defineResource(clusterrolebindings, { allowCreateOnUpdate: true, defaults: defaultRoleBinding }),
  defineResource(clusterroles, { allowCreateOnUpdate: true, defaults: defaultRole }),
  defineResource(rolebindings, { allowCreateOnUpdate: true, defaults: defaultRoleBinding }),
  defineResource(roles, { allowCreateOnUpdate: true, defaults: defaultRole }),
];
