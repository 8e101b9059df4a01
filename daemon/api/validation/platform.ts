import { equalJson } from '../../apimachinery/json-value.ts';
import type {
  CustomResourceDefinition,
  CustomResourceDefinitionNames,
} from '../../apimachinery/types/apiextensions-v1.ts';
import type { APIService } from '../../apimachinery/types/apiregistration-v1.ts';
import type { Lease } from '../../apimachinery/types/coordination-v1.ts';
import type { RuntimeClass } from '../../apimachinery/types/node-v1.ts';
import type { PodDisruptionBudget } from '../../apimachinery/types/policy-v1.ts';
import type { PriorityClass } from '../../apimachinery/types/scheduling-v1.ts';
import { validateDefinitionUpdate, validateVersions } from '../customresources/definition-validation.ts';
import { validatePodCount } from './apps/workloads.ts';
import { validateConditions } from './conditions.ts';
import { validateResourceRequirements } from './core/resources.ts';
import { validateTolerations } from './core/scheduling.ts';
import {
  duplicate,
  type Errors,
  forbidden,
  immutableMessage,
  invalid,
  invalidAll,
  notSupported,
  required,
  validateChoice,
} from './field-error.ts';
import { validateLabelSelector } from './label-selector.ts';
import {
  dns1035Label,
  dns1123Label,
  dns1123Subdomain,
  notNegative,
  pathSegment,
  portMessage,
  positive,
  validPort,
} from './names.ts';
import { validateLabels } from './object-meta.ts';
import { shownBudget } from './server-form.ts';

/** Counts of pods, and conditions that say what they mean. */
export function validateDisruptionStatus(
  { status }: PodDisruptionBudget,
  _old: PodDisruptionBudget,
  errors: Errors,
): void {
  validateConditions(status?.conditions, 'status.conditions', errors);
  for (const name of ['disruptionsAllowed', 'currentHealthy', 'desiredHealthy', 'expectedPods'] as const) {
    const count = status?.[name] ?? 0;
    if (count < 0) invalid(errors, `status.${name}`, count, notNegative);
  }
}

export function validateDisruptionBudget({ spec }: PodDisruptionBudget, errors: Errors): void {
  const { minAvailable, maxUnavailable, selector, unhealthyPodEvictionPolicy } = spec;
  if (minAvailable !== undefined && maxUnavailable !== undefined) {
    invalid(errors, 'spec', shownBudget(spec), 'minAvailable and maxUnavailable cannot be both set');
  }
  validatePodCount(minAvailable, 'spec.minAvailable', errors);
  validatePodCount(maxUnavailable, 'spec.maxUnavailable', errors);
  validateLabelSelector(selector, 'spec.selector', errors);
  const policies = ['AlwaysAllow', 'IfHealthyBudget'];
  if (unhealthyPodEvictionPolicy !== undefined && !policies.includes(unhealthyPodEvictionPolicy)) {
    notSupported(errors, 'spec.unhealthyPodEvictionPolicy', unhealthyPodEvictionPolicy, policies);
  }
}

export function validateLease({ spec }: Lease, errors: Errors): void {
  const { leaseDurationSeconds, leaseTransitions } = spec ?? {};
  if (leaseDurationSeconds !== undefined && leaseDurationSeconds <= 0) {
    invalid(errors, 'spec.leaseDurationSeconds', leaseDurationSeconds, positive);
  }
  if (leaseTransitions !== undefined && leaseTransitions < 0) {
    invalid(errors, 'spec.leaseTransitions', leaseTransitions, notNegative);
  }
}

/** Above this, priorities are the system's own. */
const highestUserPriority = 1_000_000_000;

export function validatePriorityClass({ metadata, value, preemptionPolicy }: PriorityClass, errors: Errors): void {
  const { name = '' } = metadata;
  if (name.startsWith('system-')) {
    if (name !== 'system-node-critical' && name !== 'system-cluster-critical') {
      forbidden(
        errors,
        'metadata.name',
        `priority class names with 'system-' prefix are reserved for system use only. error: ${name} is not a known system priority class`,
      );
    }
  } else if ((value ?? 0) > highestUserPriority) {
    forbidden(errors, 'value', `maximum allowed value of a user defined priority is ${highestUserPriority}`);
  }
  if (preemptionPolicy === '') required(errors, 'preemptionPolicy');
  else if (preemptionPolicy !== undefined && !['PreemptLowerPriority', 'Never'].includes(preemptionPolicy)) {
    notSupported(errors, 'preemptionPolicy', preemptionPolicy, ['PreemptLowerPriority', 'Never']);
  }
}

export function validatePriorityClassUpdate(now: PriorityClass, old: PriorityClass, errors: Errors): void {
  if (now.value !== old.value) forbidden(errors, 'value', 'may not be changed in an update.');
  if (now.preemptionPolicy !== old.preemptionPolicy)
    invalid(errors, 'preemptionPolicy', now.preemptionPolicy, immutableMessage);
}

export function validateRuntimeClass({ handler, overhead, scheduling }: RuntimeClass, errors: Errors): void {
  invalidAll(errors, 'handler', handler ?? '', dns1123Label(handler));
  if (overhead?.podFixed !== undefined) validateResourceRequirements({ limits: overhead.podFixed }, 'overhead', errors);
  validateLabels(scheduling?.nodeSelector, 'scheduling.nodeSelector', errors);
  // The path is the original's.
  validateTolerations(scheduling?.tolerations, 'scheduling.tolerations.tolerations', errors);
  const { tolerations = [] } = scheduling ?? {};
  for (const [index, toleration] of tolerations.entries()) {
    const isSame = (other: object) => equalJson(other, toleration, new Set(['tolerationSeconds']));
    if (tolerations.findIndex(isSame) < index) duplicate(errors, `scheduling.tolerations[${index}]`, toleration);
  }
}

export function validateRuntimeClassUpdate(now: RuntimeClass, old: RuntimeClass, errors: Errors): void {
  validateRuntimeClass(now, errors);
  if (now.handler !== old.handler) invalid(errors, 'handler', now.handler, immutableMessage);
}

export function validateApiService({ metadata, spec }: APIService, errors: Errors): void {
  const group = spec?.group ?? '';
  const version = spec?.version ?? '';
  const expected = `${version}.${group}`;
  for (const field of ['generateName', 'name'] as const) {
    const name = metadata[field];
    if (!name || name === expected || pathSegment(name).length > 0) continue;
    invalid(errors, `metadata.${field}`, name, `must be \`spec.version+"."+spec.group\`: "${expected}"`);
  }
  if (group !== '') invalidAll(errors, 'spec.group', group, dns1123Subdomain(group));
  else if (version !== 'v1')
    required(errors, 'spec.group', 'only v1 may have an empty group and it better be legacy kube');
  invalidAll(errors, 'spec.version', version, dns1035Label(version));
  if (!((spec?.groupPriorityMinimum ?? 0) > 0) || (spec?.groupPriorityMinimum ?? 0) > 20_000) {
    invalid(
      errors,
      'spec.groupPriorityMinimum',
      spec?.groupPriorityMinimum ?? 0,
      'must be positive and less than 20000',
    );
  }
  if (!((spec?.versionPriority ?? 0) > 0) || (spec?.versionPriority ?? 0) > 1000) {
    invalid(errors, 'spec.versionPriority', spec?.versionPriority ?? 0, 'must be positive and less than 1000');
  }
  if (spec?.service === undefined) {
    if (spec?.caBundle)
      invalid(
        errors,
        'spec.caBundle',
        `${Buffer.byteLength(spec.caBundle, 'base64')} bytes`,
        'local APIServices may not have a caBundle',
      );
    if (spec?.insecureSkipTLSVerify)
      invalid(errors, 'spec.insecureSkipTLSVerify', true, 'local APIServices may not have insecureSkipTLSVerify');
  } else {
    const { port = 443 } = spec.service;
    if (!validPort(port)) invalid(errors, 'spec.service.port', port, `port is not valid: ${portMessage}`);
    if (!spec.service.namespace) required(errors, 'spec.service.namespace');
    if (!spec.service.name) required(errors, 'spec.service.name');
    if (spec.caBundle && spec.insecureSkipTLSVerify === true) {
      invalid(errors, 'spec.insecureSkipTLSVerify', true, 'may not be true if caBundle is present');
    }
  }
}

export function validateCustomResourceDefinitionUpdate(
  next: CustomResourceDefinition,
  old: CustomResourceDefinition,
  errors: Errors,
): void {
  validateCustomResourceDefinition(next, errors, old);
  if (next.spec !== undefined && old.spec !== undefined) validateDefinitionUpdate(next, old, errors);
}

/** The frame of a definition; what its schemas may say is the business of the part that serves custom resources. */
export function validateCustomResourceDefinition(
  { metadata, spec }: CustomResourceDefinition,
  errors: Errors,
  old?: CustomResourceDefinition,
): void {
  if (spec === undefined) {
    required(errors, 'spec');
    return;
  }
  const { group, names, scope, versions = [] } = spec;
  const expected = `${names?.plural ?? ''}.${group ?? ''}`;
  for (const field of ['generateName', 'name'] as const) {
    if (old !== undefined || !metadata[field] || metadata[field] === expected) continue;
    invalid(errors, `metadata.${field}`, metadata[field], 'must be spec.names.plural+"."+spec.group');
  }
  if (!group) required(errors, 'spec.group');
  else {
    invalidAll(errors, 'spec.group', group, dns1123Subdomain(group));
    if (!group.includes('.') && dns1123Subdomain(group).length === 0)
      invalid(errors, 'spec.group', group, 'should be a domain with at least one dot');
  }
  if (!scope) required(errors, 'spec.scope');
  else if (!['Cluster', 'Namespaced'].includes(scope)) {
    notSupported(errors, 'spec.scope', scope, ['Cluster', 'Namespaced']);
  }
  if (versions.filter((version) => version.storage).length !== 1) {
    invalid(
      errors,
      'spec.versions',
      versions.length === 0
        ? null
        : versions.map(({ name, served, storage }) => ({ Name: name, Served: served, Storage: storage })),
      'must have exactly one version marked as storage version',
    );
  }
  for (const [index, version] of versions.entries()) {
    invalidAll(errors, `spec.versions[${index}].name`, version.name, dns1035Label(version.name ?? ''));
    if (version.schema?.openAPIV3Schema === undefined) {
      required(errors, `spec.versions[${index}].schema.openAPIV3Schema`);
    }
  }
  validateVersions({ metadata, spec }, errors, old);
  for (const name of kindNames) if (!names?.[name]) required(errors, `spec.names.${name}`);
  validateNames(names, 'spec.names', errors);
  if (old === undefined && !versions.some(({ storage }) => storage)) {
    invalid(errors, 'status.storedVersions', null, 'must have at least one stored version');
  }
}

const kindNames = ['plural', 'singular', 'kind', 'listKind'] as const;

function validateNames(names: CustomResourceDefinitionNames | undefined, at: string, errors: Errors): void {
  const validate = (field: string, value: string, isMixed = false) => {
    const problems = dns1035Label(isMixed ? value.toLowerCase() : value).join(',');
    if (problems !== '')
      invalid(errors, field, value, (isMixed ? 'may have mixed case, but should otherwise match: ' : '') + problems);
  };
  for (const name of kindNames)
    if (names?.[name]) validate(`${at}.${name}`, names[name], name === 'kind' || name === 'listKind');
  for (const name of ['shortNames', 'categories'] as const) {
    for (const [index, value] of (names?.[name] ?? []).entries()) validate(`${at}.${name}[${index}]`, value);
  }
  if (names?.kind && names.kind === names.listKind)
    invalid(errors, `${at}.listKind`, names.listKind, 'kind and listKind may not be the same');
}

export function validateDefinitionStatus(
  { status }: CustomResourceDefinition,
  _old: CustomResourceDefinition,
  errors: Errors,
): void {
  validateNames(status?.acceptedNames, 'status.acceptedNames', errors);
}

export function validateApiServiceStatus({ status }: APIService, _old: APIService, errors: Errors): void {
  for (const [index, condition] of (status?.conditions ?? []).entries())
    validateChoice(condition.status, ['True', 'False', 'Unknown'], `status.conditions[${index}].status`, errors);
}
