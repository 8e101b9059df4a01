import { equalJson } from '../../../apimachinery/json-value.ts';
import { dns1123Subdomain, inclusiveRange, notNegative, qualifiedName } from '../../../apimachinery/name-syntax.ts';
import type { TopologySelectorTerm } from '../../../apimachinery/types/core-v1.ts';
import type {
  CSIDriver,
  CSINode,
  CSINodeDriver,
  CSIStorageCapacity,
  StorageClass,
  VolumeAttachment,
  VolumeAttributesClass,
} from '../../../apimachinery/types/storage-v1.ts';
import { isLocalPathClass } from '../../../volumes/directories/rules/volume.ts';
import { validateNonNegativeQuantity } from '../core/resources.ts';
import { validateDriverName } from '../core/volumes.ts';
import {
  duplicate,
  type Errors,
  forbidden,
  immutableMessage,
  invalid,
  invalidAll,
  notSupported,
  repeatedAt,
  required,
  tooLong,
  validateOptional,
  validateRequired,
} from '../field-error.ts';
import { validateLabelSelector } from '../label-selector.ts';

/** The limits on a driver's parameters: their number, and their total bytes. */
const mostParameters = 512;
const mostParametersSize = 256 * 1024;

function validateDriver(name: string | undefined, field: string, errors: Errors): void {
  if (!name) required(errors, field);
  else invalidAll(errors, field, name.toLowerCase(), qualifiedName(name.toLowerCase()));
}

function validateParameters(parameters: Record<string, string> = {}, mayBeEmpty: boolean, errors: Errors): void {
  const entries = Object.entries(parameters);
  if (entries.length > mostParameters) {
    tooLong(errors, 'parameters', mostParameters);
    return;
  }
  if ('' in parameters) invalid(errors, 'parameters', '', 'field can not be empty.');
  const size = entries.reduce((sum, [key, value]) => sum + Buffer.byteLength(key) + Buffer.byteLength(value), 0);
  if (size > mostParametersSize) tooLong(errors, 'parameters', mostParametersSize);
  if (!mayBeEmpty && entries.length === 0) {
    required(errors, 'parameters', 'must contain at least one key/value pair');
  }
}

function validateTopologies(terms: readonly TopologySelectorTerm[] = [], errors: Errors): void {
  for (const [index, { matchLabelExpressions = [] }] of terms.entries()) {
    const at = `allowedTopologies[${index}].matchLabelExpressions`;
    const keys = new Set<string>();
    for (const [place, { key, values = [] }] of matchLabelExpressions.entries()) {
      const field = `${at}[${place}]`;
      if (values.length === 0) required(errors, `${field}.values`);
      for (const [position, value] of values.entries()) {
        if (values.indexOf(value) < position) duplicate(errors, `${field}.values[${position}]`, value);
      }
      invalidAll(errors, `${field}.key`, key, qualifiedName(key));
      if (keys.has(key)) duplicate(errors, `${field}.key`, key);
      keys.add(key);
    }
    if (matchLabelExpressions.length === 0 || terms.slice(0, index).some((other) => equalJson(other, terms[index])))
      duplicate(errors, at, '');
  }
}

export function validateStorageClass(storageClass: StorageClass, errors: Errors): void {
  const { provisioner, reclaimPolicy, volumeBindingMode } = storageClass;
  validateDriver(provisioner, 'provisioner', errors);
  validateParameters(storageClass.parameters, true, errors);
  if (reclaimPolicy && !['Delete', 'Retain'].includes(reclaimPolicy)) {
    notSupported(errors, 'reclaimPolicy', reclaimPolicy, ['Delete', 'Retain']);
  }
  if (!['Immediate', 'WaitForFirstConsumer'].includes(volumeBindingMode ?? '')) {
    notSupported(errors, 'volumeBindingMode', volumeBindingMode, ['Immediate', 'WaitForFirstConsumer']);
  }
  validateTopologies(storageClass.allowedTopologies, errors);
}

/** Refuses changes to the fields with which claims were provisioned. */
function keep<T extends object>(now: T, old: T, names: readonly (keyof T & string)[], errors: Errors): void {
  for (const name of names) {
    if (!equalJson(now[name] ?? {}, old[name] ?? {})) forbidden(errors, name, `updates to ${name} are forbidden.`);
  }
}

export function validateStorageClassUpdate(now: StorageClass, old: StorageClass, errors: Errors): void {
  validateStorageClass(now, errors);
  // k3s's manifest of the class local-path can be applied over Balsa's class.
  const provisioner = isLocalPathClass(now) && isLocalPathClass(old) ? old.provisioner : now.provisioner;
  keep({ ...now, provisioner }, old, ['parameters', 'provisioner', 'reclaimPolicy'], errors);
  if (now.volumeBindingMode !== old.volumeBindingMode) {
    invalid(errors, 'volumeBindingMode', now.volumeBindingMode, immutableMessage);
  }
}

export function validateAttributesClass({ driverName, parameters }: VolumeAttributesClass, errors: Errors): void {
  validateDriver(driverName, 'driverName', errors);
  validateParameters(parameters, false, errors);
}

export function validateAttributesClassUpdate(
  now: VolumeAttributesClass,
  old: VolumeAttributesClass,
  errors: Errors,
): void {
  keep(now, old, ['driverName', 'parameters'], errors);
  validateAttributesClass(now, errors);
}

const leastTokenSeconds = 600;

export function validateCsiDriver({ spec }: CSIDriver, errors: Errors): void {
  const policies = ['File', 'None', 'ReadWriteOnceWithFSType'];
  if (!policies.includes(spec.fsGroupPolicy ?? '')) {
    notSupported(errors, 'spec.fsGroupPolicy', spec.fsGroupPolicy, policies);
  }
  const period = spec.nodeAllocatableUpdatePeriodSeconds;
  if (period !== undefined && period < 10)
    invalid(errors, 'spec.nodeAllocatableUpdatePeriodSeconds', period, 'must be greater than or equal to 10 seconds');
  const audiences = new Set<string>();
  for (const [index, { audience = '', expirationSeconds: seconds }] of (spec.tokenRequests ?? []).entries()) {
    const at = `spec.tokenRequests[${index}]`;
    if (audiences.has(audience)) duplicate(errors, `${at}.audience`, audience);
    audiences.add(audience);
    if (seconds === undefined) continue;
    const field = `${at}.expirationSeconds`;
    if (seconds < leastTokenSeconds) {
      invalid(errors, field, seconds, 'may not specify a duration less than 10 minutes');
    } else if (seconds > 2 ** 32)
      invalid(errors, field, seconds, 'may not specify a duration larger than 2^32 seconds');
  }
  for (const mode of spec.volumeLifecycleModes ?? []) {
    if (!['Persistent', 'Ephemeral'].includes(mode)) {
      notSupported(errors, 'spec.volumeLifecycleModes', mode, ['Persistent', 'Ephemeral']);
    }
  }
}

export function validateCsiDriverUpdate(now: CSIDriver, old: CSIDriver, errors: Errors): void {
  validateCsiDriver(now, errors);
  for (const name of ['attachRequired', 'volumeLifecycleModes'] as const) {
    if (!equalJson(now.spec[name], old.spec[name])) invalid(errors, `spec.${name}`, now.spec[name], immutableMessage);
  }
}

const mostNodeId = 256;

function validateNodeDriver(driver: CSINodeDriver, at: string, errors: Errors): void {
  const { name, nodeID, allocatable } = driver;
  const topologyKeys = driver.topologyKeys ?? [];
  validateDriverName(name, `${at}.name`, errors);
  if (!nodeID) required(errors, `${at}.nodeID`);
  else if (nodeID.length > mostNodeId) {
    invalid(errors, `${at}.nodeID`, nodeID, `must be ${mostNodeId} characters or less`);
  }
  const count = allocatable?.count ?? 0;
  if (count < 0) invalid(errors, `${at}.allocatable.count`, count, notNegative);
  const repeated = repeatedAt(topologyKeys);
  for (const [index, key] of topologyKeys.entries()) {
    if (key === '') required(errors, at);
    if (repeated.has(index)) duplicate(errors, at, key);
    invalidAll(errors, at, key, qualifiedName(key));
  }
}

export function validateCsiNode({ spec }: CSINode, errors: Errors): void {
  const names = new Set<string>();
  for (const [index, driver] of (spec?.drivers ?? []).entries()) {
    const at = `spec.drivers[${index}]`;
    validateNodeDriver(driver, at, errors);
    if (names.has(driver.name)) duplicate(errors, `${at}.name`, driver.name);
    names.add(driver.name);
  }
}

export function validateCsiNodeUpdate(now: CSINode, old: CSINode, errors: Errors): void {
  validateCsiNode(now, errors);
  for (const driver of now.spec?.drivers ?? []) {
    const before = old.spec?.drivers?.find(({ name }) => name === driver.name);
    // How many volumes a node can take may change (KEP-4876).
    if (before !== undefined && !equalJson(driver, before, new Set(['allocatable'])))
      invalid(errors, 'spec.drivers', driver, immutableMessage);
  }
}

export function validateStorageCapacity(object: CSIStorageCapacity, errors: Errors): void {
  const { nodeTopology, storageClassName = '', capacity } = object;
  validateLabelSelector(nodeTopology, 'nodeTopology', errors);
  validateRequired(storageClassName, dns1123Subdomain, 'storageClassName', errors);
  if (capacity !== undefined) validateNonNegativeQuantity(capacity, 'capacity', errors);
}

export function validateStorageCapacityUpdate(now: CSIStorageCapacity, old: CSIStorageCapacity, errors: Errors): void {
  validateStorageCapacity(now, errors);
  for (const name of ['nodeTopology', 'storageClassName'] as const) {
    if (!equalJson(now[name], old[name])) invalid(errors, name, now[name], immutableMessage);
  }
}

export function validateVolumeAttachment(attachment: VolumeAttachment, errors: Errors): void {
  validateAttachedVolume(attachment, errors);
  // These checks apply only to a new VolumeAttachment.
  const { attacher, source } = attachment.spec;
  if (attacher) validateDriverName(attacher, 'spec.attacher', errors);
  validateOptional(source?.persistentVolumeName, dns1123Subdomain, 'spec.source.persistentVolumeName', errors);
}

function validateAttachedVolume({ spec }: VolumeAttachment, errors: Errors): void {
  const { attacher, source, nodeName = '' } = spec;
  if (!attacher) required(errors, 'spec.attacher');
  const exactlyOne = 'must specify exactly one of inlineVolumeSpec and persistentVolumeName';
  const { inlineVolumeSpec, persistentVolumeName: volume } = source ?? {};
  if (inlineVolumeSpec === undefined && volume === undefined) required(errors, 'spec.source', exactlyOne);
  else if (inlineVolumeSpec !== undefined && volume !== undefined) forbidden(errors, 'spec.source', exactlyOne);
  else if (volume === '') {
    required(errors, 'spec.source.persistentVolumeName', 'must specify non empty persistentVolumeName');
  }

  invalidAll(errors, 'spec.nodeName', nodeName, dns1123Subdomain(nodeName));
}

export function validateVolumeAttachmentUpdate(now: VolumeAttachment, old: VolumeAttachment, errors: Errors): void {
  validateAttachedVolume(now, errors);
  if (!equalJson(now.spec, old.spec)) invalid(errors, 'spec', now.spec, immutableMessage);
}

export function validateVolumeAttachmentStatus(
  { status }: VolumeAttachment,
  _old: VolumeAttachment,
  errors: Errors,
): void {
  for (const name of ['attachError', 'detachError'] as const) {
    const { message = '', errorCode = 0 } = status?.[name] ?? {};
    // Upstream names another limit than it has.
    if (Buffer.byteLength(message) > 1024) tooLong(errors, `status.${name}.message`, 1024);
    if (errorCode < 0) invalid(errors, `status.${name}.errorCode`, errorCode, inclusiveRange(0, 0x7fffffff));
  }
}
