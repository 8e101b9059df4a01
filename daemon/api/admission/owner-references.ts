import { isDeepStrictEqual } from 'node:util';
import { apiVersionOf } from '../../apimachinery/resource.ts';
import type { AuthorizerChain } from '../authorization/authorizer.ts';
import type { Registry } from '../registry/registry.ts';
import { type AdmissionPlugin, refusal } from './admission.ts';

/** An owner reference can have its object deleted, or hold up the deletion of the owner: its writer needs the right to do that. */
export function ownerReferencesPermission(
  registry: () => Registry,
  authorizer: () => AuthorizerChain,
): AdmissionPlugin {
  return {
    name: 'OwnerReferencesPermissionEnforcement',
    operations: ['CREATE', 'UPDATE'],
    async validate(request) {
      const { identity, row, namespace, name, subresource, object, old } = request;
      const [owners, before] = [object?.metadata?.ownerReferences ?? [], old?.metadata?.ownerReferences ?? []];
      if (isDeepStrictEqual(owners, before)) return;
      const may = (
        verb: string,
        { group, version, resource }: Record<'group' | 'version' | 'resource', string>,
        target: Record<'namespace' | 'name' | 'subresource', string>,
      ): Promise<boolean> => authorizer().allows({ identity, verb, resource: { group, version, resource, ...target } });

      if (old !== undefined && !(await may('delete', row.handle, { namespace, name, subresource })))
        throw refusal(request, "cannot set an ownerRef on a resource you can't delete");

      const blocked = new Set(before.filter((owner) => owner.blockOwnerDeletion).map(({ uid }) => uid));
      const blocking = owners.filter(({ blockOwnerDeletion, uid }) => blockOwnerDeletion && !blocked.has(uid));
      if (blocking.length === 0) return;
      // Such a user may also name a kind that is not served yet.
      const anyKind = { group: '*', version: '*', resource: '*' };
      if (await may('update', anyKind, { namespace: '', name: '*', subresource: 'finalizers' })) return;
      for (const { apiVersion, kind, name } of blocking) {
        const owner = registry().rows.find(({ handle }) => handle.kind === kind && apiVersionOf(handle) === apiVersion);
        if (owner === undefined)
          throw refusal(
            request,
            `cannot set blockOwnerDeletion in this case because cannot find RESTMapping for APIVersion ${apiVersion} Kind ${kind}`,
          );
        const target = { namespace: owner.handle.namespaced ? namespace : '', name, subresource: 'finalizers' };
        if (!(await may('update', owner.handle, target)))
          throw refusal(
            request,
            "cannot set blockOwnerDeletion if an ownerReference refers to a resource you can't set finalizers on",
          );
      }
    },
  };
}
