// An owner reference with a UID that is gone has the garbage collector delete the object, so owners are looked up by name.
import type { OwnerReference } from '../../daemon/apimachinery/types/meta-v1.ts';
import { type ApiObject, groupKind, readIfAllowed, resourceOfKind, type UndoApi } from './api.ts';

export const ownerName = (owner: OwnerReference): string => `${groupKind(owner).toLowerCase()}/${owner.name}`;

async function presentUid(
  api: UndoApi,
  { apiVersion, kind, name }: OwnerReference,
  namespace = '',
): Promise<string | undefined> {
  const resource = await resourceOfKind(api, apiVersion, kind);
  if (resource === undefined) return undefined;
  const owner = await readIfAllowed(api, { resource, key: { namespace, name } });
  return owner === 'forbidden' || owner?.metadata.deletionTimestamp !== undefined ? undefined : owner?.metadata.uid;
}

/** Returns `old` with its owners' present UIDs, and without the owners that are `missing`: gone, terminating or not readable. */
export async function withPresentOwners(
  api: UndoApi,
  old: ApiObject,
  present: ApiObject | undefined,
): Promise<{ object: ApiObject; missing: OwnerReference[] }> {
  const { ownerReferences = [], ...metadata } = old.metadata;
  const found: OwnerReference[] = [];
  const missing: OwnerReference[] = [];
  let managers = JSON.stringify(metadata.managedFields ?? []);
  for (const owner of ownerReferences) {
    const isKept = present?.metadata.ownerReferences?.some(({ uid }) => uid === owner.uid);
    const uid = isKept ? owner.uid : await presentUid(api, owner, metadata.namespace);
    if (uid === undefined) missing.push(owner);
    else {
      found.push({ ...owner, uid });
      managers = managers.replaceAll(itemKey(owner.uid), itemKey(uid));
    }
  }
  const owned = found.length === 0 ? {} : { ownerReferences: found, managedFields: JSON.parse(managers) };
  return { object: { ...old, metadata: { ...metadata, ...owned } }, missing };
}

/** How the JSON of `managedFields` names an owner reference. */
const itemKey = (uid: string): string => JSON.stringify(`k:${JSON.stringify({ uid })}`);
