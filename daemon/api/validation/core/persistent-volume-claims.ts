import { equalJson } from '../../../apimachinery/json-value.ts';
import { qualifiedName } from '../../../apimachinery/name-syntax.ts';
import { parseQuantity, type Quantity, tryParseQuantity, zeroQuantity } from '../../../apimachinery/quantity.ts';
import type { PersistentVolumeClaim } from '../../../apimachinery/types/core-v1.ts';
import { setOrDelete } from '../../resources/status-separation.ts';
import { type Errors, forbidden, immutableMessage, invalid, invalidAll, notSupported } from '../field-error.ts';
import { unifiedDiff } from '../unified-diff.ts';
import { validateAmounts, validateClaimSpec } from './claim-spec.ts';
import { isNative } from './resources.ts';

type ClaimSpec = PersistentVolumeClaim['spec'];

export function validatePersistentVolumeClaim({ spec }: PersistentVolumeClaim, errors: Errors): void {
  validateClaimSpec(spec, 'spec', errors);
  if (spec.dataSourceRef?.namespace)
    forbidden(errors, 'spec.dataSourceRef.namespace', 'a source in another namespace is not supported');
}

const classAnnotation = 'volume.beta.kubernetes.io/storage-class';

const sizeOf = ({ spec }: PersistentVolumeClaim): Quantity | undefined => {
  const text = spec.resources?.requests?.['storage'];
  return text === undefined ? undefined : tryParseQuantity(text);
};

/**
 * The old spec with all that may change as the new one has it. A claim is fixed once made: it may be bound, get the class
 * it had none of, and a bound one may grow and change its attributes.
 */
function specAfter(claim: PersistentVolumeClaim, old: PersistentVolumeClaim): ClaimSpec {
  const { spec } = claim;
  const isBound = claim.status?.phase === 'Bound';
  const after: ClaimSpec = { ...old.spec };
  const take = <K extends keyof ClaimSpec>(name: K) => {
    if (spec[name] !== undefined) after[name] = spec[name];
  };
  if (!old.spec.volumeName) {
    delete after.volumeName;
    take('volumeName');
  }
  const annotated = old.metadata.annotations?.[classAnnotation];
  if (old.spec.storageClassName === undefined && (annotated === undefined || annotated === spec.storageClassName)) {
    take('storageClassName');
  }
  if (isBound) setOrDelete(after, 'volumeAttributesClassName', spec.volumeAttributesClassName);
  const [size, before] = [sizeOf(claim), sizeOf(old)];
  if (size !== undefined && before !== undefined && (isBound || size.equals(before))) {
    const storage = spec.resources!.requests!['storage']!;
    after.resources = { ...old.spec.resources, requests: { ...old.spec.resources?.requests, storage } };
  }
  return after;
}

export function validatePersistentVolumeClaimUpdate(
  claim: PersistentVolumeClaim,
  old: PersistentVolumeClaim,
  errors: Errors,
): void {
  validateClaimSpec(claim.spec, 'spec', errors);
  const allowed = specAfter(claim, old);
  if (!equalJson(claim.spec, allowed)) {
    const rule = 'except resources.requests and volumeAttributesClassName for bound claims';
    const difference = unifiedDiff('core.v1.PersistentVolumeClaimSpec', allowed, claim.spec);
    forbidden(errors, 'spec', `spec is immutable after creation ${rule}\n${difference}`);
  }
  const [size = zeroQuantity, before] = [sizeOf(claim), sizeOf(old)];
  if (before !== undefined && size.compare(before) < 0) {
    const floor = parseQuantity(claim.status?.capacity?.['storage'] ?? '0');
    if (size.compare(floor) <= 0) {
      forbidden(errors, 'spec.resources.requests.storage', 'field can not be less than status.capacity');
    }
  }
  if (claim.spec.volumeMode !== old.spec.volumeMode) {
    invalid(errors, 'volumeMode', claim.spec.volumeMode, immutableMessage);
  }
  // A class that has not been applied yet can be taken back.
  if (old.status?.currentVolumeAttributesClassName === undefined || claim.spec.volumeAttributesClassName) return;
  const what = claim.spec.volumeAttributesClassName === undefined ? 'nil' : 'empty string';
  forbidden(
    errors,
    'spec.volumeAttributesClassName',
    `update to ${what} is forbidden when status.currentVolumeAttributesClassName is not nil`,
  );
}

const resizeStatuses = [
  'ControllerResizeInProgress',
  'ControllerResizeInfeasible',
  'NodeResizeInProgress',
  'NodeResizeInfeasible',
  'NodeResizePending',
];

/** `storage` is the only built-in resource name that a claim may use. */
function validateClaimResource(name: string, field: string, errors: Errors): void {
  const messages = qualifiedName(name);
  invalidAll(errors, field, name, messages);
  if (messages.length === 0 && isNative(name) && name !== 'storage') notSupported(errors, field, name, ['storage']);
}

export function validatePersistentVolumeClaimStatus(
  { status = {} }: PersistentVolumeClaim,
  _old: PersistentVolumeClaim,
  errors: Errors,
): void {
  validateAmounts(status.capacity, 'status.capacity', errors);
  for (const [name, state] of Object.entries(status.allocatedResourceStatuses ?? {})) {
    validateClaimResource(name, 'status.allocatedResourceStatuses', errors);
    // Upstream names the resource, not its status.
    if (!resizeStatuses.includes(state)) {
      notSupported(errors, 'status.allocatedResourceStatuses', name, resizeStatuses);
    }
  }
  for (const name in status.allocatedResources) validateClaimResource(name, 'status.allocatedResources', errors);
  validateAmounts(status.allocatedResources, 'status.allocatedResources', errors);
}
