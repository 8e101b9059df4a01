import { dns1123Label, dns1123Subdomain, isCidr } from '../../../apimachinery/name-syntax.ts';
import type {
  AllocatedDeviceStatus,
  AllocationResult,
  DeviceClaim,
  DeviceRequestAllocationResult,
  NetworkDeviceData,
  ResourceClaim,
} from '../../../apimachinery/types/resource-v1.ts';
import { validateImmutable } from '../apps/workloads.ts';
import { validateConditions } from '../conditions.ts';
import { validateNodeSelector } from '../core/scheduling.ts';
import { validateDriverName } from '../core/volumes.ts';
import {
  type Errors,
  forbidden,
  invalid,
  invalidAll,
  requireChoice,
  required,
  tooLong,
  tooMany,
} from '../field-error.ts';
import { validateBinding } from './device-parts.ts';
import { mostItems, requestReferences, validateList, validateOpaque, validateToleration } from './devices.ts';

/** The status of a claim: which devices it has been given, for whom, and what their drivers say of them. */

const mostConsumers = 256;
const mostPoolNameLength = 253;
const mostDataLength = 10 * 1024;
const sources = ['FromClaim', 'FromClass'];

function validatePool(name: string, field: string, errors: Errors): void {
  if (name === '') required(errors, field);
  else if (name.length > mostPoolNameLength) tooLong(errors, field, mostPoolNameLength);
  else for (const part of name.split('/')) invalidAll(errors, field, part, dns1123Subdomain(part));
}

type DeviceReference = Pick<DeviceRequestAllocationResult, 'driver' | 'pool' | 'device'>;

function validatePlace({ driver, pool = '', device = '' }: DeviceReference, field: string, errors: Errors): void {
  validateDriverName(driver ?? '', `${field}.driver`, errors);
  validatePool(pool, `${field}.pool`, errors);
  if (device === '') required(errors, `${field}.device`);
  else invalidAll(errors, `${field}.device`, device, dns1123Label(device));
}

function validateAllocation(allocation: AllocationResult, claim: DeviceClaim, errors: Errors): void {
  const field = 'status.allocation';
  const { devices, nodeSelector } = allocation;
  const validateName = requestReferences(claim, errors);
  validateList(devices?.results, mostItems, `${field}.devices.results`, errors, (result, at) => {
    validateName(result.request ?? '', `${at}.request`);
    validatePlace(result, at, errors);
    validateBinding(result, at, errors);
    if (result.shareID !== undefined) validateShareId(result.shareID, `${at}.shareID`, errors);
    for (const [index, toleration] of (result.tolerations ?? []).entries()) {
      validateToleration(toleration, `${at}.tolerations[${index}]`, errors);
    }
  });
  validateList(
    devices?.config,
    2 * mostItems,
    `${field}.devices.config`,
    errors,
    ({ source, requests, opaque }, at) => {
      requireChoice(source, sources, `${at}.source`, errors);
      validateList(requests, mostItems, `${at}.requests`, errors, validateName, (name) => name);
      validateOpaque(opaque, `${at}.opaque`, errors);
    },
  );
  if (nodeSelector !== undefined) validateNodeSelector(nodeSelector, `${field}.nodeSelector`, errors);
}

/** A share of a device is known by its own id. */
function validateShareId(id: string, field: string, errors: Errors): void {
  if (/^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/.test(id)) return;
  const hex = id.replaceAll('-', '');
  if (!/^[0-9a-f]{32}$/i.test(hex)) {
    invalid(
      errors,
      field,
      id,
      `error validating uid: invalid UUID ${id.length === 36 ? 'format' : `length: ${id.length}`}`,
    );
    return;
  }
  const message =
    'uid must be in RFC 4122 normalized form, `xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx` with lowercase hexadecimal characters';
  invalid(errors, field, id, message);
}

function validateNetworkData(data: NetworkDeviceData, field: string, errors: Errors): void {
  const { interfaceName = '', hardwareAddress = '', ips } = data;
  if (Buffer.byteLength(interfaceName) > 256) tooLong(errors, `${field}.interfaceName`, 256);
  if (Buffer.byteLength(hardwareAddress) > 128) tooLong(errors, `${field}.hardwareAddress`, 128);
  const validate = (ip: string, at: string) => {
    if (isCidr(ip)) return;
    invalid(errors, at, ip, 'must be a valid address in CIDR form, (e.g. 10.9.8.7/24 or 2001:db8::1/64)');
  };
  validateList(ips, 16, `${field}.ips`, errors, validate, (ip) => ip);
}

const mostConditions = 8;

const keyOf = ({ driver, pool, device, shareID }: DeviceReference & { readonly shareID?: string }): string =>
  [driver, pool, device, ...(shareID === undefined ? [] : [shareID])].join('/');

/** Validates a driver's status for a device, which must be allocated to the claim. */
function validateDevice(
  status: AllocatedDeviceStatus,
  allocated: ReadonlySet<string>,
  field: string,
  errors: Errors,
): void {
  validatePlace(status, field, errors);
  if (!allocated.has(keyOf(status))) {
    invalid(errors, field, keyOf(status), 'must be an allocated device in the claim');
  }
  if (status.shareID !== undefined) validateShareId(status.shareID, `${field}.shareID`, errors);
  const { networkData } = status;
  const conditions = status.conditions ?? [];
  if (conditions.length > mostConditions) {
    tooMany(errors, `${field}.conditions`, conditions.length, mostConditions);
  }
  validateConditions(conditions, `${field}.conditions`, errors);
  if (networkData !== undefined) validateNetworkData(networkData, `${field}.networkData`, errors);
  if (status.data !== undefined && Buffer.byteLength(JSON.stringify(status.data)) > mostDataLength) {
    tooLong(errors, `${field}.data`, mostDataLength);
  }
}

export function validateResourceClaimStatus(claim: ResourceClaim, old: ResourceClaim, errors: Errors): void {
  const { reservedFor = [], allocation, devices } = claim.status ?? {};
  const field = 'status.reservedFor';
  validateList(
    reservedFor,
    mostConsumers,
    field,
    errors,
    (consumer, at) => {
      for (const name of ['resource', 'name', 'uid'] as const) if (!consumer[name]) required(errors, `${at}.${name}`);
    },
    ({ uid }) => uid,
  );
  const allocated = new Set((allocation?.devices?.results ?? []).map(keyOf));
  const validateOne = (device: AllocatedDeviceStatus, at: string) => validateDevice(device, allocated, at, errors);
  validateList(devices, mostItems, 'status.devices', errors, validateOne, keyOf);
  if (reservedFor.length > 0 && allocation === undefined) {
    forbidden(errors, field, 'may not be specified when `allocated` is not set');
  } else if (claim.metadata.deletionTimestamp !== undefined) {
    const before = new Set((old.status?.reservedFor ?? []).map(({ uid }) => uid));
    if (reservedFor.some(({ uid }) => !before.has(uid))) {
      const why = 'new entries may not be added while `deallocationRequested` or `deletionTimestamp` are set';
      forbidden(errors, field, why);
    }
  }
  const before = old.status?.allocation;
  if (allocation === undefined) return;
  // An existing allocation was validated before, and is immutable.
  if (before !== undefined) validateImmutable(allocation, before, 'status.allocation', errors);
  else validateAllocation(allocation, claim.spec.devices ?? {}, errors);
}
