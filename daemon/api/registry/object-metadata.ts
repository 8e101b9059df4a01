import type { KubernetesObject } from '../../apimachinery/resource.ts';
import type { OwnerReference } from '../../apimachinery/types/meta-v1.ts';
import type { FieldError, ResourceDescriptor } from '../resources/resource-descriptor.ts';
import { badRequest } from '../status-errors.ts';
import { type Errors, immutableMessage, invalid } from '../validation/field-error.ts';

/** The rules of `metadata` that hold for every kind. */

/** An owner that is named twice counts once, with a warning; `isAdmitted`: whoever has changed the object in between did it. */
export function dropRepeatedOwners(object: KubernetesObject, warn: (text: string) => void, isAdmitted: boolean): void {
  const owners = object.metadata?.ownerReferences ?? [];
  if (owners.length < 2) return;
  const kept = new Map<string, OwnerReference>();
  const repeated: string[] = [];
  for (const owner of owners) {
    const key = JSON.stringify(owner, Object.keys(owner).sort());
    if (kept.has(key)) repeated.push(owner.uid);
    else kept.set(key, owner);
  }
  if (repeated.length === 0) return;
  const when = isAdmitted ? ' after mutating admission happens' : '';
  warn(
    `.metadata.ownerReferences contains duplicate entries${when}; API server dedups owner references in 1.20+, and may reject such requests as early as 1.24; please fix your requests; duplicate UID(s) observed: ${repeated.join(', ')}`,
  );
  object.metadata!.ownerReferences = [...kept.values()];
}

/** The namespace of the request holds; an object that names another is refused. */
export function setNamespace(row: ResourceDescriptor, object: KubernetesObject, namespace: string): void {
  const metadata = object.metadata!;
  if (!row.handle.namespaced) {
    delete metadata.namespace;
    return;
  }
  if (metadata.namespace && metadata.namespace !== namespace) {
    throw badRequest('the namespace of the provided object does not match the namespace sent on the request');
  }
  metadata.namespace = namespace;
}

/** An object must have the name that its path has. */
export function nameMismatch(given: string, expected: string): Error {
  if (given === '') {
    return badRequest(`the name of the object (${expected} based on URL) was undeterminable: name must be provided`);
  }
  return badRequest(`the name of the object (${given}) does not match the name on the URL (${expected})`);
}

/** Fields of metadata that only the system sets, as an update must not: what it leaves out is kept, what it changes is refused. */
export function changedSystemMetadata(next: KubernetesObject, old: KubernetesObject): FieldError[] {
  const { name, namespace, uid, deletionTimestamp, deletionGracePeriodSeconds: grace } = next.metadata!;
  const before = old.metadata!;
  const errors: Errors = [];
  const refuse = (field: string, value: unknown) => invalid(errors, `metadata.${field}`, value, immutableMessage);
  if (name && name !== before.name) refuse('name', name);
  if (namespace && namespace !== before.namespace) refuse('namespace', namespace);
  if (uid && uid !== before.uid) refuse('uid', uid);
  if (deletionTimestamp && before.deletionTimestamp === undefined) refuse('deletionTimestamp', deletionTimestamp);
  if (grace !== undefined && grace !== before.deletionGracePeriodSeconds) refuse('deletionGracePeriodSeconds', grace);
  return errors;
}

export function keepSystemMetadata(next: KubernetesObject, old: KubernetesObject): void {
  const metadata = next.metadata as Record<string, unknown>;
  const before = old.metadata as Record<string, unknown>;
  for (const field of systemMetadata) {
    const value = before[field];
    if (metadata[field] === value) continue;
    if (value === undefined) delete metadata[field];
    else metadata[field] = value;
  }
}

const systemMetadata = [
  'uid',
  'creationTimestamp',
  'deletionTimestamp',
  'deletionGracePeriodSeconds',
  'generation',
  'selfLink',
  'resourceVersion',
  'name',
  'namespace',
];

/** Finalizers may not be added to an object that is being deleted. */
export function metadataChanges(next: KubernetesObject, old: KubernetesObject): FieldError[] {
  if (next.metadata?.deletionTimestamp === undefined) return [];
  const before = new Set(old.metadata?.finalizers);
  const added = (next.metadata.finalizers ?? []).filter((finalizer) => !before.has(finalizer));
  if (added.length === 0) return [];
  const list = added.map((finalizer) => JSON.stringify(finalizer)).join(', ');
  return [
    {
      type: 'FieldValueForbidden',
      field: 'metadata.finalizers',
      detail: `Forbidden: no new finalizers can be added if the object is being deleted, found new finalizers []string{${list}}`,
    },
  ];
}

/** An object under deletion that nothing holds any more goes with the update that let it go. */
export function mayBeRemoved(object: KubernetesObject): boolean {
  const { metadata } = object;
  if (metadata?.deletionTimestamp === undefined || (metadata.finalizers?.length ?? 0) > 0) return false;
  if ((metadata.deletionGracePeriodSeconds ?? 0) > 0) return false;
  const specFinalizers =
    object.kind === 'Namespace' ? (object as { spec?: { finalizers?: string[] } }).spec?.finalizers : [];
  return (specFinalizers?.length ?? 0) === 0;
}
