import { equalJson } from '../../apimachinery/json-value.ts';
import type { ResourceClaim, ResourceClaimStatus } from '../../apimachinery/types/resource-v1.ts';
import { type AuthorizerChain, forbiddenError } from '../authorization/authorizer.ts';
import { associatedNodeOf } from '../authorization/service-account-user.ts';
import { refuseInvalid } from '../registry/write-request.ts';
import type { AdmissionPlugin } from './admission.ts';

/** The drivers of which an entry of `status.devices` is added, changed or removed. */
function changedDrivers(status: ResourceClaimStatus, old: ResourceClaimStatus): string[] {
  const [now, before] = [status, old].map(({ devices = [] }) => Map.groupBy(devices, ({ driver }) => driver));
  const drivers = new Set([...now!.keys(), ...before!.keys()]);
  return [...drivers].filter((driver) => !equalJson(now!.get(driver), before!.get(driver))).sort();
}

/** The node that a claim is allocated on, if its selector names exactly one. */
function allocatedNodeOf({ allocation }: ResourceClaimStatus): string | undefined {
  const terms = allocation?.nodeSelector?.nodeSelectorTerms;
  const node = terms?.[0]?.matchFields?.[0]?.values?.[0];
  return equalJson(terms, [{ matchFields: [{ key: 'metadata.name', operator: 'In', values: [node] }] }])
    ? node
    : undefined;
}

/**
 * DRA drivers run on every node and may write `resourceclaims/status`, so this plugin requires further permissions.
 * Changing a claim's allocation or reservations needs `resourceclaims/binding`. Changing a device's status needs
 * `resourceclaims/driver` for the device's driver.
 */
export const claimStatusAccess = (authorizer: () => AuthorizerChain): AdmissionPlugin => ({
  name: 'ResourceClaimStatusAccess',
  operations: ['UPDATE'],
  resources: ['resourceclaims.resource.k8s.io'],
  async validate({ row, namespace, name, subresource, object, old, identity, verb = 'update' }) {
    if (subresource !== 'status') return;
    const [status = {}, before = {}] = [(object as ResourceClaim).status, (old as ResourceClaim).status];
    const { group, version, resource } = row.handle;
    const require = async (
      field: string,
      verbs: string[],
      target: Record<'subresource' | 'namespace' | 'name', string>,
    ) => {
      const asked = verbs.map((verb) => ({ identity, verb, resource: { group, version, resource, ...target } }));
      for (const attributes of asked) if (await authorizer().allows(attributes)) return;
      const needed = `resource="${resource}/${target.subresource}", verb="${verbs.join('" or "')}"`;
      const detail = `Forbidden: changing ${field} requires ${needed} permission: ${forbiddenError(asked[0]!, '').message}`;
      refuseInvalid(row, name, [{ type: 'FieldValueForbidden', field, detail }]);
    };
    for (const field of ['allocation', 'reservedFor'] as const) {
      if (equalJson(status[field], before[field])) continue;
      await require(`status.${field}`, [verb], { subresource: 'binding', namespace: '', name: '' });
    }
    // Removing the allocation also removes the devices' status, and needs no further right.
    if (status.allocation === undefined) return;
    const node = associatedNodeOf(identity);
    const isLocal = node !== undefined && node === allocatedNodeOf(status);
    const verbs = [...(isLocal ? [`associated-node:${verb}`] : []), `arbitrary-node:${verb}`];
    for (const driver of changedDrivers(status, before)) {
      await require('status.devices', verbs, { subresource: 'driver', namespace, name: driver });
    }
  },
});
