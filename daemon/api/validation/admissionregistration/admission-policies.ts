import { dns1035Label, dns1123Subdomain, pathSegment, qualifiedName } from '../../../apimachinery/name-syntax.ts';
import type {
  MatchResources,
  MutatingAdmissionPolicy,
  MutatingAdmissionPolicyBinding,
  ParamKind,
  ParamRef,
  ValidatingAdmissionPolicy,
  ValidatingAdmissionPolicyBinding,
} from '../../../apimachinery/types/admissionregistration-v1.ts';
import { checkMutatingPolicy, checkValidatingPolicy } from '../../admission/policy/expression-checks.ts';
import { validateConditions } from '../conditions.ts';
import {
  type Errors,
  forbidden,
  invalid,
  invalidAll,
  notSupported,
  refuseRepeated,
  requireChoice,
  required,
  validateChoice,
  validateOptional,
  validateRequired,
} from '../field-error.ts';
import { validateLabelSelector } from '../label-selector.ts';
import { failurePolicies, validateMatch } from './webhooks.ts';

/** The changes that a policy can make to an object need one that stays. */
const mutatingOperations = ['*', 'CONNECT', 'CREATE', 'UPDATE'];

function validateMutatingOperations(match: MatchResources | undefined, field: string, errors: Errors): void {
  for (const operation of (match?.resourceRules ?? []).flatMap(({ operations = [] }) => operations)) {
    if (mutatingOperations.includes(operation)) continue;
    notSupported(errors, `${field}.resourceRules.operations`, operation, mutatingOperations);
  }
}

function validateParamKind(kind: ParamKind | undefined, errors: Errors): void {
  if (kind === undefined) return;
  const { apiVersion = '', kind: name = '' } = kind;
  const field = 'spec.paramKind.apiVersion';
  const [version = '', group = '', ...more] = apiVersion.split('/').reverse();
  const joined = (value: string, messages: readonly string[]) => {
    if (messages.length > 0) invalid(errors, field, value, messages.join(','));
  };
  if (apiVersion === '') required(errors, field);
  else if (more.length > 0) invalid(errors, field, apiVersion, `unexpected GroupVersion string: ${apiVersion}`);
  else {
    if (group !== '') joined(group, dns1123Subdomain(group));
    if (version === '') invalid(errors, field, apiVersion, 'version must be specified');
    else joined(version, dns1035Label(version));
  }
  const messages = dns1035Label(name.toLowerCase());
  if (name === '') required(errors, 'spec.paramKind.kind');
  else if (messages.length > 0) {
    const message = `may have mixed case, but should otherwise match: ${messages.join(',')}`;
    invalid(errors, 'spec.paramKind.kind', name, message);
  }
}

function validateConstraints(constraints: MatchResources | undefined, errors: Errors): void {
  const at = 'spec.matchConstraints';
  if (constraints === undefined) {
    required(errors, at);
    return;
  }
  if ((constraints.resourceRules?.length ?? 0) === 0) required(errors, `${at}.resourceRules`);
  validateMatch(constraints, at, errors);
}

export function validateAdmissionPolicy(policy: ValidatingAdmissionPolicy, errors: Errors): void {
  const { matchConstraints, validations = [], auditAnnotations = [] } = policy.spec ?? {};
  validateChoice(policy.spec?.failurePolicy, failurePolicies, 'spec.failurePolicy', errors);
  validateParamKind(policy.spec?.paramKind, errors);
  validateConstraints(matchConstraints, errors);
  if (validations.length === 0 && auditAnnotations.length === 0) {
    for (const list of ['validations', 'auditAnnotations'])
      required(errors, `spec.${list}`, 'validations or auditAnnotations must contain at least one item');
  }
  for (const [index, { message, reason }] of validations.entries()) {
    const at = `spec.validations[${index}]`;
    if (message?.trim() === '') invalid(errors, `${at}.message`, message, 'must be non-empty if specified');
    else if (/[\r\n]/.test(message?.trim() ?? ''))
      invalid(errors, `${at}.message`, message, 'must not contain line breaks');
    validateChoice(reason, ['Forbidden', 'Invalid', 'RequestEntityTooLarge'], `${at}.reason`, errors);
  }
  for (const [index, { key }] of auditAnnotations.entries())
    validateOptional(`${policy.metadata.name}/${key}`, qualifiedName, `spec.auditAnnotations[${index}].key`, errors);
  refuseRepeated(
    auditAnnotations.map(({ key }) => key),
    'spec.auditAnnotations',
    errors,
    '.key',
  );
  checkValidatingPolicy(policy, errors);
}

const patchTypes = ['ApplyConfiguration', 'JSONPatch'];
const reinvocationPolicies = ['IfNeeded', 'Never'];

export function validateMutatingPolicy(policy: MutatingAdmissionPolicy, errors: Errors): void {
  const { matchConstraints, mutations = [], reinvocationPolicy } = policy.spec ?? {};
  validateChoice(policy.spec?.failurePolicy, failurePolicies, 'spec.failurePolicy', errors);
  validateParamKind(policy.spec?.paramKind, errors);
  validateConstraints(matchConstraints, errors);
  validateMutatingOperations(matchConstraints, 'spec.matchConstraints', errors);
  requireChoice(reinvocationPolicy, reinvocationPolicies, 'spec.reinvocationPolicy', errors);
  if (mutations.length === 0) required(errors, 'spec.mutations', 'mutations must contain at least one item');
  for (const [index, { patchType, jsonPatch, applyConfiguration }] of mutations.entries()) {
    const at = `spec.mutations[${index}]`;
    requireChoice(patchType, patchTypes, `${at}.patchType`, errors);
    for (const [type, name, part] of [
      ['JSONPatch', 'jsonPatch', jsonPatch],
      ['ApplyConfiguration', 'applyConfiguration', applyConfiguration],
    ] as const) {
      if (patchType === type && part === undefined) {
        required(errors, `${at}.${name}`, `must be specified when patchType is ${type}`);
      } else if (patchType !== type && part !== undefined && patchTypes.includes(patchType ?? '')) {
        invalid(errors, `${at}.${name}`, `{${name}}`, `must not be specified when patchType is ${patchType}`);
      }
    }
  }
  checkMutatingPolicy(policy, errors);
}

const notFoundActions = ['Deny', 'Allow'];

function validateParamRef(ref: ParamRef | undefined, errors: Errors): void {
  if (ref === undefined) return;
  const { name = '', selector, parameterNotFoundAction: action } = ref;
  const field = 'spec.paramRef';
  invalidAll(errors, `${field}.name`, name, pathSegment(name));
  const both = name !== '' && selector !== undefined;
  if (both) forbidden(errors, `${field}.name`, 'name and selector are mutually exclusive');
  validateLabelSelector(selector, `${field}.selector`, errors);
  if (both) forbidden(errors, `${field}.selector`, 'name and selector are mutually exclusive');
  if (name === '' && selector === undefined) required(errors, field, 'one of name or selector must be specified');
  requireChoice(action, notFoundActions, `${field}.parameterNotFoundAction`, errors);
}

type BindingSpec = MutatingAdmissionPolicyBinding['spec'];

/** Validates the fields that the bindings of validating and mutating policies share. */
function validateBindingSpec(spec: BindingSpec | undefined, errors: Errors): void {
  const { policyName, paramRef, matchResources } = spec ?? {};
  validateRequired(policyName, dns1123Subdomain, 'spec.policyName', errors);
  validateParamRef(paramRef, errors);
  validateMatch(matchResources, 'spec.matchResources', errors);
}

export function validateMutatingBinding({ spec }: MutatingAdmissionPolicyBinding, errors: Errors): void {
  validateBindingSpec(spec, errors);
  validateMutatingOperations(spec?.matchResources, 'spec.matchResources', errors);
}

export function validatePolicyBinding({ spec }: ValidatingAdmissionPolicyBinding, errors: Errors): void {
  validateBindingSpec(spec, errors);
  const actions = spec?.validationActions ?? [];
  if (actions.length === 0) required(errors, 'spec.validationActions');
  refuseRepeated(actions, 'spec.validationActions', errors);
  for (const [index, action] of actions.entries())
    validateChoice(action, ['Audit', 'Deny', 'Warn'], `spec.validationActions[${index}]`, errors);
  if (actions.includes('Deny') && actions.includes('Warn')) {
    invalid(
      errors,
      'spec.validationActions',
      actions,
      'must not contain both Deny and Warn (repeating the same validation failure information in the API response and headers serves no purpose)',
    );
  }
}

/** As much of a text as consists of the parts of a JSONPath: fields and names, indexes and filters, quoted text. */
const jsonPathStart = /^(?:[\s@$]|\.\.|[.+\-\w][^\s.,[\]$@{}]*|\[[^\]]*\]|"[^"]*"|'[^']*')*/;

export function validatePolicyStatus(
  { status }: ValidatingAdmissionPolicy,
  _old: ValidatingAdmissionPolicy,
  errors: Errors,
): void {
  for (const [index, warning] of (status?.typeChecking?.expressionWarnings ?? []).entries()) {
    const at = `status.typeChecking.expressionWarnings[${index}]`;
    for (const name of ['warning', 'fieldRef'] as const) if (!warning[name]) required(errors, `${at}.${name}`);
    const stray = warning.fieldRef?.replace(jsonPathStart, '').codePointAt(0);
    if (stray === undefined) continue;
    const character = `U+${stray.toString(16).toUpperCase().padStart(4, '0')} '${String.fromCodePoint(stray)}'`;
    invalid(
      errors,
      `${at}.fieldRef`,
      warning.fieldRef,
      `invalid JSONPath: unrecognized character in action: ${character}`,
    );
  }
  validateConditions(status?.conditions, 'status.conditions', errors);
}
