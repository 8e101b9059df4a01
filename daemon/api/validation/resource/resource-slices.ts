import { equalJson } from '../../../apimachinery/json-value.ts';
import { aboveZero, dns1123Label, dns1123Subdomain } from '../../../apimachinery/name-syntax.ts';
import { skipsOperation } from '../../../apimachinery/resource-claims.ts';
import type { NodeSelector } from '../../../apimachinery/types/core-v1.ts';
import type { CounterSet, Device, DeviceAttribute, ResourceSlice } from '../../../apimachinery/types/resource-v1.ts';
import { validateImmutable } from '../apps/workloads.ts';
import { validateNodeSelector } from '../core/scheduling.ts';
import { validateDriverName } from '../core/volumes.ts';
import { type Errors, forbidden, invalid, invalidAll, refuseRepeated, required, tooLong } from '../field-error.ts';
import { validateCapacity } from './device-capacities.ts';
import { validateBinding, validateConsumption, validateCounterSet, validateTaint } from './device-parts.ts';
import { validateList, validateQualifiedName } from './devices.ts';

/** Validates ResourceSlices, in which drivers publish the nodes' devices. */

const mostDevices = 128;
/** The most devices in a slice if any of them has taints, consumes counters or has a list as an attribute. */
const mostAdvancedDevices = 64;
const mostFacts = 32;
/** The most attribute values of a device. Each item of a list counts. */
const mostValues = 48;
const mostTaints = 16;
const mostConsumptions = 2;
const mostCounterSets = 8;
const mostPoolNameLength = 253;
const mostValueLength = 64;

const number = '(0|[1-9]\\d*)';
const preRelease = '(0|[1-9]\\d*|\\d*[a-zA-Z-][0-9a-zA-Z-]*)';
const build = '[0-9a-zA-Z-]+';
const version = new RegExp(
  `^${number}\\.${number}\\.${number}(-${preRelease}(\\.${preRelease})*)?(\\+${build}(\\.${build})*)?$`,
);

function validateAttribute(attribute: DeviceAttribute, field: string, errors: Errors): void {
  for (const [name, value] of Object.entries(attribute)) {
    const isList = Array.isArray(value);
    if (isList && value.length === 0) invalid(errors, `${field}.${name}`, value, 'must not be empty if specified');
    for (const [index, one] of (isList ? (value as unknown[]) : [value]).entries()) {
      if (typeof one !== 'string') continue;
      const at = isList ? `${field}.${name}[${index}]` : `${field}.${name}`;
      if (name.startsWith('version') && !version.test(one)) {
        invalid(errors, at, one, 'must be a string compatible with semver.org spec 2.0.0');
      }
      if (Buffer.byteLength(one) > mostValueLength) tooLong(errors, at, mostValueLength);
    }
  }
  const count = Object.keys(attribute).length;
  if (count !== 1) invalid(errors, field, count === 0 ? '' : attribute, 'exactly one value must be specified');
}

const valuesOf = (attribute: DeviceAttribute): number =>
  Object.values(attribute).reduce<number>((sum, value) => sum + (Array.isArray(value) ? value.length : 1), 0);

function validateDevice(device: Device, isPlacedByDevice: boolean, field: string, errors: Errors): void {
  const { name = '', attributes = {}, capacity = {}, taints, consumesCounters } = device;
  invalidAll(errors, `${field}.name`, name, dns1123Label(name));
  const facts = Object.keys(attributes).length + Object.keys(capacity).length;
  if (facts > mostFacts) {
    invalid(errors, field, facts, `the total number of attributes and capacities must not exceed ${mostFacts}`);
  }
  const values = Object.values(attributes).reduce((sum, attribute) => sum + Math.max(valuesOf(attribute), 1), 0);
  if (values > mostValues) {
    invalid(errors, field, values, `the total number of attribute values must not exceed ${mostValues}`);
  }
  for (const [key, attribute] of Object.entries(attributes)) {
    validateQualifiedName(key, `${field}.attributes`, errors);
    validateAttribute(attribute, `${field}.attributes[${key}]`, errors);
  }
  for (const [key, one] of Object.entries(capacity)) {
    validateQualifiedName(key, `${field}.capacity`, errors);
    validateCapacity(one, device.allowMultipleAllocations === true, `${field}.capacity[${key}]`, errors);
  }
  validateList(taints, mostTaints, `${field}.taints`, errors, (taint, at) => validateTaint(taint, at, errors));
  validateList(
    consumesCounters,
    mostConsumptions,
    `${field}.consumesCounters`,
    errors,
    (consumed, at) => validateConsumption(consumed, at, errors),
    ({ counterSet }) => counterSet,
  );
  validateDevicePlace(device, isPlacedByDevice, field, errors);
  validateBinding(device, field, errors);
  if (Object.keys(device.nodeAllocatableResources ?? {}).length > 0) {
    const why = "Balsa does not count devices against a node's CPU and memory: turn this off in the driver";
    forbidden(errors, `${field}.nodeAllocatableResources`, why);
  }
}

/** The selectors of a claim's devices are merged into one term. */
function validateOneTerm(selector: NodeSelector, field: string, errors: Errors): void {
  validateNodeSelector(selector, field, errors);
  const terms = selector.nodeSelectorTerms ?? [];
  if (terms.length !== 1)
    invalid(errors, `${field}.nodeSelectorTerms`, terms, 'must have exactly one node selector term');
}

/** Where one device is, if its slice leaves that to each device. */
function validateDevicePlace(device: Device, isPlacedByDevice: boolean, field: string, errors: Errors): void {
  const { nodeName, nodeSelector, allNodes } = device;
  if (!isPlacedByDevice) {
    if (nodeName === undefined && nodeSelector === undefined && allNodes === undefined) return;
    const message =
      '`nodeName`, `nodeSelector` and `allNodes` can only be set if `perDeviceNodeSelection` is set to true in the ResourceSlice spec';
    invalid(errors, field, undefined, message);
    return;
  }
  if (nodeName === '') invalid(errors, `${field}.nodeName`, nodeName, 'must not be empty');
  else if (nodeName !== undefined) invalidAll(errors, `${field}.nodeName`, nodeName, dns1123Subdomain(nodeName));
  if (nodeSelector !== undefined) validateOneTerm(nodeSelector, `${field}.nodeSelector`, errors);
  if (allNodes === false) invalid(errors, `${field}.allNodes`, false, 'must be either unset or set to true');
  const set = (['nodeName', 'nodeSelector', 'allNodes'] as const).filter((name) => device[name]);
  const message =
    'exactly one of `nodeName`, `nodeSelector`, or `allNodes` is required when `perDeviceNodeSelection` is set to true in the ResourceSlice spec';
  if (set.length === 0) required(errors, field, message);
  else if (set.length > 1) invalid(errors, field, `{${set.map((name) => `\`${name}\``).join(', ')}}`, message);
}

const isAdvanced = ({ taints = [], consumesCounters = [], attributes = {} }: Device): boolean =>
  taints.length + consumesCounters.length > 0 ||
  Object.values(attributes).some((attribute) => Object.values(attribute).some(Array.isArray));

const places = ['nodeName', 'nodeSelector', 'allNodes', 'perDeviceNodeSelection'] as const;

/** Checks that exactly one field says which nodes reach the devices. */
function validatePlace(spec: ResourceSlice['spec'], errors: Errors): void {
  const { nodeName, nodeSelector } = spec;
  if (nodeName === '') {
    invalid(errors, 'spec.nodeName', nodeName, 'must be either unset or set to a non-empty string');
  } else if (nodeName !== undefined) invalidAll(errors, 'spec.nodeName', nodeName, dns1123Subdomain(nodeName));
  if (nodeSelector !== undefined) validateOneTerm(nodeSelector, 'spec.nodeSelector', errors);
  for (const name of ['allNodes', 'perDeviceNodeSelection'] as const) {
    if (spec[name] === false) invalid(errors, `spec.${name}`, false, 'must be either unset or set to true');
  }
  const set = places.filter((name) => spec[name]).map((name) => `\`${name}\``);
  const message = `exactly one of ${places.map((name) => `\`${name}\``).join(', ')} is required`;
  if (set.length === 0) required(errors, 'spec', message);
  else if (set.length > 1) invalid(errors, 'spec', `{${set.join(', ')}}`, `${message}, but multiple fields are set`);
}

export function validatePoolName(name: string, field: string, errors: Errors): void {
  if (name === '') required(errors, field);
  else {
    if (name.length > mostPoolNameLength) tooLong(errors, field, mostPoolNameLength);
    for (const part of name.split('/')) invalidAll(errors, field, part, dns1123Subdomain(part));
  }
}

function validateSkipped(spec: ResourceSlice['spec'], errors: Errors): void {
  const field = 'spec.skipNodeOperations';
  refuseRepeated(spec.skipNodeOperations ?? [], field, errors);
  if (skipsOperation(spec, 'NodePrepareResources') && !skipsOperation(spec, 'NodeUnprepareResources')) {
    const why = 'NodePrepareResources cannot be skipped unless NodeUnprepareResources is also skipped';
    invalid(errors, field, spec.skipNodeOperations, why);
  }
}

/** Devices that are as in `old` are not judged by rules that came later. */
export function validateResourceSlice(
  { spec = {} as ResourceSlice['spec'] }: ResourceSlice,
  errors: Errors,
  old?: ResourceSlice,
): void {
  validateDriverName(spec.driver, 'spec.driver', errors);
  const { name = '', resourceSliceCount = 0, generation = 0 } = spec.pool ?? {};
  validatePoolName(name, 'spec.pool.name', errors);
  if (resourceSliceCount <= 0) invalid(errors, 'spec.pool.resourceSliceCount', resourceSliceCount, aboveZero);
  if (generation < 0) invalid(errors, 'spec.pool.generation', generation, 'must be greater than or equal to zero');
  validatePlace(spec, errors);
  if (spec.sharedCounters !== undefined && spec.devices !== undefined) {
    invalid(errors, 'spec', '', 'only one of `sharedCounters` or `devices` is allowed');
  }
  const most = spec.devices?.some(isAdvanced) ? mostAdvancedDevices : mostDevices;
  const isPlacedByDevice = spec.perDeviceNodeSelection === true;
  const validate = (device: Device, at: string) => validateDevice(device, isPlacedByDevice, at, errors);
  if (!equalJson(spec.devices, old?.spec.devices) || spec.perDeviceNodeSelection !== old?.spec.perDeviceNodeSelection)
    validateList(spec.devices, most, 'spec.devices', errors, validate, (device) => device.name);
  const validateSet = (set: CounterSet, at: string) => validateCounterSet(set, at, errors);
  validateList(spec.sharedCounters, mostCounterSets, 'spec.sharedCounters', errors, validateSet, ({ name }) => name);
  validateSkipped(spec, errors);
}

export function validateResourceSliceUpdate(slice: ResourceSlice, old: ResourceSlice, errors: Errors): void {
  validateResourceSlice(slice, errors, old);
  // A request may leave out even the spec.
  const spec: Partial<ResourceSlice['spec']> = slice.spec ?? {};
  validateImmutable(spec.pool?.name, old.spec.pool?.name, 'spec.pool.name', errors);
  validateImmutable(spec.driver, old.spec.driver, 'spec.driver', errors);
  validateImmutable(spec.nodeName, old.spec.nodeName, 'spec.nodeName', errors);
}
