import { own } from '../lib/own-keys.ts';
import { labelSelectorMatcher } from './label-selector.ts';
import { parseQuantity, type Quantity } from './quantity.ts';
import type { Node, ObjectReference, PersistentVolume, PersistentVolumeClaim } from './types/core-v1.ts';
import type { StorageClass } from './types/storage-v1.ts';

export const bindCompleted = 'pv.kubernetes.io/bind-completed';
export const boundByController = 'pv.kubernetes.io/bound-by-controller';
export const provisionedBy = 'pv.kubernetes.io/provisioned-by';
export const selectedNode = 'volume.kubernetes.io/selected-node';
export const storageProvisioner = 'volume.kubernetes.io/storage-provisioner';
export const noProvisioner = 'kubernetes.io/no-provisioner';
const classAnnotation = 'volume.beta.kubernetes.io/storage-class';

/** Class of a volume or claim; the annotation is the older form. */
export function classOf({ metadata, spec }: PersistentVolume | PersistentVolumeClaim): string {
  return metadata.annotations?.[classAnnotation] ?? spec?.storageClassName ?? '';
}

/** An empty name counts: it asks for a volume without a class. */
export const namesClass = ({ metadata, spec }: PersistentVolumeClaim): boolean =>
  (metadata?.annotations?.[classAnnotation] ?? spec.storageClassName) !== undefined;

/** The volume is kept for this claim: by name alone while the claim has not been seen, by uid from then on. */
export function isReservedFor(reference: ObjectReference | undefined, claim: PersistentVolumeClaim): boolean {
  if (reference === undefined) return false;
  if (reference.name !== claim.metadata.name || reference.namespace !== claim.metadata.namespace) return false;
  return reference.uid === undefined || reference.uid === '' || reference.uid === claim.metadata.uid;
}

export const isBound = ({ metadata, spec }: PersistentVolumeClaim): boolean =>
  Boolean(spec.volumeName) && metadata.annotations?.[bindCompleted] !== undefined;

/** Whether the class may have volumes on the node. */
export const allowsNode = ({ allowedTopologies: terms = [] }: StorageClass, node: Node | undefined): boolean =>
  terms.length === 0 ||
  terms.some((term) =>
    term.matchLabelExpressions?.every(({ key, values }) =>
      values.some((value) => value === own(node?.metadata.labels, key)),
    ),
  );

export const requestOf = ({ spec }: PersistentVolumeClaim): Quantity =>
  parseQuantity(spec.resources?.requests?.['storage'] ?? '0');

const sizeOf = ({ spec }: PersistentVolume): Quantity => parseQuantity(spec?.capacity?.['storage'] ?? '0');

const hasAccessModes = ({ spec }: PersistentVolume, claim: PersistentVolumeClaim): boolean =>
  (claim.spec.accessModes ?? []).every((mode) => spec.accessModes?.includes(mode));

export const hasVolumeMode = ({ spec }: PersistentVolume, claim: PersistentVolumeClaim): boolean =>
  (spec.volumeMode ?? 'Filesystem') === (claim.spec.volumeMode ?? 'Filesystem');

/** Why a volume is not what the claim asks for; undefined if it is. One that is reserved for it may be of any class. */
export function mismatch(volume: PersistentVolume, claim: PersistentVolumeClaim): string | undefined {
  const { metadata, spec } = volume;
  if (metadata.deletionTimestamp !== undefined) return `the volume is marked for deletion "${metadata.name}"`;
  if (sizeOf(volume).compare(requestOf(claim)) < 0) return 'requested PV is too small';
  if (classOf(volume) !== classOf(claim) && !isReservedFor(spec.claimRef, claim))
    return 'storageClassName does not match';
  if ((spec.volumeAttributesClassName ?? '') !== (claim.spec.volumeAttributesClassName ?? ''))
    return 'volumeAttributesClassName does not match';
  if (!hasVolumeMode(volume, claim)) return 'incompatible volumeMode';
  return hasAccessModes(volume, claim) ? undefined : 'incompatible accessMode';
}

export function reservedVolume(
  claim: PersistentVolumeClaim,
  volumes: readonly PersistentVolume[],
): PersistentVolume | undefined {
  return volumes.find((volume) => isReservedFor(volume.spec.claimRef, claim) && mismatch(volume, claim) === undefined);
}

/** The free volumes that have what the claim asks for, smallest first. */
export function availableVolumes(
  claim: PersistentVolumeClaim,
  volumes: readonly PersistentVolume[],
): PersistentVolume[] {
  const selector = claim.spec.selector && labelSelectorMatcher(claim.spec.selector);
  return volumes
    .filter(({ spec, status }) => spec.claimRef === undefined && (status?.phase ?? 'Available') === 'Available')
    .filter((volume) => mismatch(volume, claim) === undefined && selector?.matches(volume.metadata.labels) !== false)
    .sort((a, b) => sizeOf(a).compare(sizeOf(b)));
}
