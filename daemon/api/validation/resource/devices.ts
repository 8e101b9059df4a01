import { deviceSelectorProblem } from '../../../apimachinery/cel/device-selector.ts';
import { equalJson, isObject } from '../../../apimachinery/json-value.ts';
import { labelKeyErrors, labelValueErrors } from '../../../apimachinery/label-syntax.ts';
import { aboveZero, cIdentifier, dns1123Label, dns1123Subdomain } from '../../../apimachinery/name-syntax.ts';
import type {
  DeviceClaim,
  DeviceClass,
  DeviceConstraint,
  DeviceRequest,
  DeviceSelector,
  DeviceSubRequest,
  DeviceToleration,
  ExactDeviceRequest,
  OpaqueDeviceConfiguration,
  ResourceClaim,
  ResourceClaimTemplate,
} from '../../../apimachinery/types/resource-v1.ts';
import { validateImmutable } from '../apps/workloads.ts';
import { isExtended } from '../core/resources.ts';
import { validateDriverName } from '../core/volumes.ts';
import {
  type Errors,
  invalid,
  invalidAll,
  notSupported,
  refuseRepeated,
  required,
  tooLong,
  tooMany,
  validateRequired,
} from '../field-error.ts';
import { validateTemplateMetadata } from '../object-meta.ts';

/** Dynamic resource allocation: what is claimed, and the classes it is claimed from. */

export const mostItems = 32;
const mostAlternatives = 8;
const mostExpressionLength = 10 * 1024;
const mostParametersLength = 10 * 1024;
const mostIdentifierLength = 32;

/** Validates each item of a list. A list that is too long gets only that error. */
export function validateList<T>(
  items: readonly T[] | null | undefined,
  most: number,
  field: string,
  errors: Errors,
  validate: (item: T, field: string) => void,
  keyOf?: (item: T) => string,
): void {
  if (!items) return;
  if (items.length > most) {
    tooMany(errors, field, items.length, most);
    return;
  }
  for (const [index, item] of items.entries()) validate(item, `${field}[${index}]`);
  if (keyOf !== undefined) refuseRepeated(items.map(keyOf), field, errors);
}

function validateIdentifier(name: string, field: string, errors: Errors): void {
  if (name.length > mostIdentifierLength) tooLong(errors, field, mostIdentifierLength);
  invalidAll(errors, field, name, cIdentifier(name));
}

/** A name in the domain of a driver, such as `gpu.example.com/memory`; without a domain it is in the device's own. */
export function validateQualifiedName(name: string, field: string, errors: Errors): void {
  const parts = name.split('/');
  if (parts.length > 2) {
    invalid(errors, field, name, 'must not contain more than one slash');
    return;
  }
  const [id, domain] = parts.reverse() as [string, string?];
  if (domain === '') invalid(errors, field, '', 'the domain must not be empty');
  else if (domain !== undefined) validateDriverName(domain, field, errors);
  if (id === '' && domain !== undefined) invalid(errors, field, '', 'the name must not be empty');
  else validateIdentifier(id, field, errors);
}

function validateSelectors(selectors: readonly DeviceSelector[] | undefined, field: string, errors: Errors): void {
  validateList(selectors, mostItems, field, errors, ({ cel }, at) => {
    if (cel === undefined) {
      required(errors, `${at}.cel`);
      return;
    }
    const { expression = '' } = cel;
    if (Buffer.byteLength(expression) > mostExpressionLength) {
      tooLong(errors, `${at}.cel.expression`, mostExpressionLength);
      return;
    }
    const problem = deviceSelectorProblem(expression);
    if (problem !== undefined) invalid(errors, `${at}.cel.expression`, expression, problem);
  });
}

export function validateOpaque(opaque: OpaqueDeviceConfiguration | undefined, field: string, errors: Errors): void {
  if (opaque === undefined) {
    required(errors, field);
    return;
  }
  validateDriverName(opaque.driver, `${field}.driver`, errors);
  const parameters: unknown = opaque.parameters;
  const at = `${field}.parameters`;
  if (parameters === undefined || parameters === null) required(errors, at);
  else if (Buffer.byteLength(JSON.stringify(parameters)) > mostParametersLength) {
    tooLong(errors, at, mostParametersLength);
  } else if (!isObject(parameters)) invalid(errors, at, '<value omitted>', 'must be a valid JSON object');
}

const effects = ['NoExecute', 'NoSchedule', 'None'];
const operators = ['Equal', 'Exists'];

export function validateToleration(toleration: DeviceToleration, field: string, errors: Errors): void {
  const { key, operator, value = '', effect } = toleration;
  if (key) invalidAll(errors, `${field}.key`, key, labelKeyErrors(key));
  if (!operator) required(errors, `${field}.operator`);
  else if (!operators.includes(operator)) notSupported(errors, `${field}.operator`, operator, operators);
  else if (operator === 'Equal') invalidAll(errors, `${field}.value`, value, labelValueErrors(value));
  else if (value !== '') invalid(errors, `${field}.value`, value, 'must be empty for operator `Exists`');
  if (effect && !effects.includes(effect)) notSupported(errors, `${field}.effect`, effect, effects);
}

/** Validates a request for devices of one class. */
function validateWanted(wanted: ExactDeviceRequest | DeviceSubRequest, field: string, errors: Errors): void {
  const { deviceClassName, allocationMode = '', count = 0 } = wanted;
  validateRequired(deviceClassName, dns1123Subdomain, `${field}.deviceClassName`, errors);
  validateSelectors(wanted.selectors, `${field}.selectors`, errors);
  if (allocationMode === 'ExactCount') {
    if (count <= 0) invalid(errors, `${field}.count`, count, aboveZero);
  } else if (allocationMode !== 'All') {
    notSupported(errors, `${field}.allocationMode`, allocationMode, ['All', 'ExactCount']);
  } else if (count !== 0) {
    invalid(errors, `${field}.count`, count, "must not be specified when allocationMode is 'All'");
  }
  for (const [index, toleration] of (wanted.tolerations ?? []).entries()) {
    validateToleration(toleration, `${field}.tolerations[${index}]`, errors);
  }
}

const oneOf = 'exactly one of `exactly` or `firstAvailable` is required';

function validateRequest(request: DeviceRequest, field: string, errors: Errors): void {
  const { name, exactly, firstAvailable = [] } = request;
  invalidAll(errors, `${field}.name`, name ?? '', dns1123Label(name ?? ''));
  if (exactly === undefined && firstAvailable.length === 0) required(errors, field, oneOf);
  else if (exactly === undefined) {
    const validate = (wanted: DeviceSubRequest, at: string) => {
      invalidAll(errors, `${at}.name`, wanted.name ?? '', dns1123Label(wanted.name ?? ''));
      validateWanted(wanted, at, errors);
    };
    validateList(firstAvailable, mostAlternatives, `${field}.firstAvailable`, errors, validate, (one) => one.name);
  } else if (firstAvailable.length === 0) validateWanted(exactly, `${field}.exactly`, errors);
  else invalid(errors, field, undefined, `${oneOf}, but multiple fields are set`);
}

/** Requests by name, and alternatives of a request as `request/alternative`. */
function namesIn({ requests }: DeviceClaim): ReadonlySet<string> {
  return new Set(
    requests?.flatMap(({ name, firstAvailable = [] }) => [name, ...firstAvailable.map((one) => `${name}/${one.name}`)]),
  );
}

/** Refers to a request of the claim, or to one of its alternatives. */
export function requestReferences(claim: DeviceClaim, errors: Errors): (name: string, field: string) => void {
  const names = namesIn(claim);
  const message =
    "must be the name of a request in the claim or the name of a request and a subrequest separated by '/'";
  return (name, field) => {
    if (!names.has(name)) invalid(errors, field, name, message);
  };
}

function validateClaim(claim: DeviceClaim, field: string, errors: Errors): void {
  const validateName = requestReferences(claim, errors);
  const validateNames = (list: readonly string[] | undefined, at: string) =>
    validateList(list, mostItems, at, errors, validateName, (name) => name);
  const validateConstraint = (constraint: DeviceConstraint, at: string) => {
    validateNames(constraint.requests, `${at}.requests`);
    const attribute = constraint.matchAttribute ?? constraint.distinctAttribute;
    const name = constraint.matchAttribute === undefined ? 'distinctAttribute' : 'matchAttribute';
    if (attribute === undefined) {
      const message = 'exactly one of "matchAttribute" or "distinctAttribute" is required, but multiple fields are set';
      required(errors, at, message);
      return;
    }
    validateQualifiedName(attribute, `${at}.${name}`, errors);
    if (!attribute.includes('/')) {
      const message = 'a fully qualified name must be a domain and a name separated by a slash';
      invalid(errors, `${at}.${name}`, attribute, message);
    }
  };
  const validateOne = (request: DeviceRequest, at: string) => validateRequest(request, at, errors);
  validateList(claim.requests, mostItems, `${field}.requests`, errors, validateOne, ({ name }) => name);
  validateList(claim.constraints, mostItems, `${field}.constraints`, errors, validateConstraint);
  validateList(claim.config, mostItems, `${field}.config`, errors, ({ requests, opaque }, at) => {
    validateNames(requests, `${at}.requests`);
    validateOpaque(opaque, `${at}.opaque`, errors);
  });
}

export function validateResourceClaim({ spec }: ResourceClaim, errors: Errors): void {
  validateClaim(spec.devices ?? {}, 'spec.devices', errors);
}

/** Nothing of a claim can change, so nothing else is worth saying. */
export function validateResourceClaimUpdate(claim: ResourceClaim, old: ResourceClaim, errors: Errors): void {
  validateImmutable(claim.spec, old.spec, 'spec', errors);
}

export function validateResourceClaimTemplate({ spec }: ResourceClaimTemplate, errors: Errors): void {
  validateTemplateMetadata(spec.metadata, 'spec.metadata', errors);
  validateClaim(spec.spec.devices ?? {}, 'spec.spec.devices', errors);
}

export function validateResourceClaimTemplateUpdate(
  template: ResourceClaimTemplate,
  old: ResourceClaimTemplate,
  errors: Errors,
): void {
  if (!equalJson(template.spec, old.spec)) validateResourceClaimTemplate(template, errors);
  validateImmutable(template.spec, old.spec, 'spec', errors);
}

export function validateDeviceClass({ spec }: DeviceClass, errors: Errors): void {
  const { selectors, config, extendedResourceName: name } = spec ?? {};
  validateSelectors(selectors, 'spec.selectors', errors);
  validateList(config, mostItems, 'spec.config', errors, ({ opaque }, at) => {
    validateOpaque(opaque, `${at}.opaque`, errors);
  });
  if (name !== undefined && !isExtended(name)) {
    invalid(errors, 'spec.extendedResourceName', name, 'must be a valid extended resource name');
  }
}
