import { dns1035Label, dns1123Subdomain, pathSegment } from '../../../apimachinery/name-syntax.ts';
import type {
  MatchResources,
  MutatingWebhook,
  MutatingWebhookConfiguration,
  NamedRuleWithOperations,
  ValidatingWebhookConfiguration,
} from '../../../apimachinery/types/admissionregistration-v1.ts';
import { checkMatchConditions } from '../../admission/policy/expression-checks.ts';
import {
  duplicate,
  type Errors,
  invalid,
  invalidAll,
  notSupported,
  refuseRepeated,
  required,
  validateChoice,
} from '../field-error.ts';
import { validateLabelSelector } from '../label-selector.ts';
import { validateWebhookClient } from '../webhook-client.ts';

const operations = ['*', 'CONNECT', 'CREATE', 'DELETE', 'UPDATE'];
export const failurePolicies = ['Fail', 'Ignore'];
const matchPolicies = ['Equivalent', 'Exact'];
const reinvocationPolicies = ['IfNeeded', 'Never'];
const reviewVersions = ['v1', 'v1beta1'];

const inWords = { operations: 'operations', apiGroups: 'API groups', apiVersions: 'API versions' };

function validateRules(rules: readonly NamedRuleWithOperations[] | undefined, field: string, errors: Errors): void {
  for (const [index, rule] of (rules ?? []).entries()) {
    const at = `${field}[${index}]`;
    for (const name of ['operations', 'apiGroups', 'apiVersions', 'resources'] as const) {
      const list = rule[name] ?? [];
      if (list.length === 0) required(errors, `${at}.${name}`);
      if (name !== 'resources' && list.length > 1 && list.includes('*')) {
        invalid(errors, `${at}.${name}`, list, `if '*' is present, must not specify other ${inWords[name]}`);
      }
    }
    validateResources(rule.resources ?? [], `${at}.resources`, errors);
    const { apiVersions = [], resourceNames = [] } = rule;
    for (const [place, version] of apiVersions.entries())
      if (version === '') required(errors, `${at}.apiVersions[${place}]`);
    for (const [place, name] of resourceNames.entries())
      invalidAll(errors, `${at}.resourceNames[${place}]`, name, pathSegment(name));
    refuseRepeated(resourceNames, `${at}.resourceNames`, errors);
    for (const [place, operation] of (rule.operations ?? []).entries()) {
      if (!operations.includes(operation)) notSupported(errors, `${at}.operations[${place}]`, operation, operations);
    }
    validateChoice(rule.scope, ['*', 'Cluster', 'Namespaced'], `${at}.scope`, errors);
  }
}

/** A resource named beside a wildcard that has it already. */
function validateResources(resources: readonly string[], field: string, errors: Errors): void {
  const [anySubresource, anyResource] = [new Set<string>(), new Set<string>()];
  for (const [index, entry] of resources.entries()) {
    const at = `${field}[${index}]`;
    if (entry === '') required(errors, at);
    const slash = entry.indexOf('/');
    if (slash === -1) continue;
    const [resource, subresource] = [entry.slice(0, slash), entry.slice(slash + 1)];
    const beside = (wildcard: string) => `if '${wildcard}' is present, must not specify ${entry}`;
    if (anySubresource.has(resource)) invalid(errors, at, entry, beside(`${resource}/*`));
    if (anyResource.has(subresource)) invalid(errors, at, entry, beside(`*/${subresource}`));
    if (subresource === '*') anySubresource.add(resource);
    if (resource === '*') anyResource.add(subresource);
  }
  if (resources.length > 1 && resources.includes('*/*')) {
    invalid(errors, field, resources, "if '*/*' is present, must not specify other resources");
  }
  if (resources.includes('*') && resources.some((entry) => entry !== '*' && !entry.includes('/'))) {
    invalid(errors, field, resources, "if '*' is present, must not specify other resources without subresources");
  }
}

/** Which requests a webhook, a policy or a binding is for. */
export function validateMatch(match: MatchResources | undefined, at: string, errors: Errors): void {
  validateChoice(match?.matchPolicy, matchPolicies, `${at}.matchPolicy`, errors);
  validateLabelSelector(match?.namespaceSelector, `${at}.namespaceSelector`, errors);
  validateLabelSelector(match?.objectSelector, `${at}.objectSelector`, errors);
  validateRules(match?.resourceRules, `${at}.resourceRules`, errors);
  validateRules(match?.excludeResourceRules, `${at}.excludeResourceRules`, errors);
}

export function validateWebhooks(
  configuration: ValidatingWebhookConfiguration | MutatingWebhookConfiguration,
  errors: Errors,
): void {
  const names = new Set<string>();
  for (const [index, webhook] of (configuration.webhooks ?? []).entries()) {
    const at = `webhooks[${index}]`;
    const problems = dns1123Subdomain(webhook.name);
    if (!webhook.name) required(errors, `${at}.name`);
    else if (problems.length > 0) invalid(errors, `${at}.name`, webhook.name, problems.join(','));
    else if (webhook.name.split('.').length < 3) {
      invalid(errors, `${at}.name`, webhook.name, 'should be a domain with at least three segments separated by dots');
    }
    if (webhook.name && names.has(webhook.name)) duplicate(errors, `${at}.name`, webhook.name);
    names.add(webhook.name);
    validateRules(webhook.rules, `${at}.rules`, errors);
    validateChoice(webhook.failurePolicy, failurePolicies, `${at}.failurePolicy`, errors);
    if (webhook.sideEffects === undefined)
      required(errors, `${at}.sideEffects`, 'must specify one of None, NoneOnDryRun');
    validateChoice(webhook.sideEffects, ['None', 'NoneOnDryRun'], `${at}.sideEffects`, errors);
    const seconds = webhook.timeoutSeconds ?? 10;
    if (seconds < 1 || seconds > 30) {
      invalid(errors, `${at}.timeoutSeconds`, seconds, 'the timeout value must be between 1 and 30 seconds');
    }
    const versions = webhook.admissionReviewVersions ?? [];
    const field = `${at}.admissionReviewVersions`;
    if (versions.length === 0) required(errors, field, `must specify one of ${reviewVersions.join(', ')}`);
    else if (!versions.some((version) => reviewVersions.includes(version))) {
      invalid(errors, field, versions, `must include at least one of ${reviewVersions.join(', ')}`);
    }
    for (const [place, version] of versions.entries()) {
      if (versions.indexOf(version) !== place) invalid(errors, `${field}[${place}]`, version, 'duplicate version');
      else invalidAll(errors, `${field}[${place}]`, version, dns1035Label(version));
    }
    const { reinvocationPolicy: reinvocation } = webhook as MutatingWebhook;
    validateChoice(reinvocation, reinvocationPolicies, `${at}.reinvocationPolicy`, errors);
    validateMatch(webhook, at, errors);
    validateWebhookClient(webhook.clientConfig, `${at}.clientConfig`, errors);
    checkMatchConditions(webhook.matchConditions ?? [], `${at}.matchConditions`, errors);
  }
}
