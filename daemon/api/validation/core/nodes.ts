import { goJson } from '../../../apimachinery/go-value.ts';
import { equalJson } from '../../../apimachinery/json-value.ts';
import { labelKeyErrors, labelValueErrors } from '../../../apimachinery/label-syntax.ts';
import type { Namespace, Node } from '../../../apimachinery/types/core-v1.ts';
import { cidrErrors, repeatsFamily } from '../addresses.ts';
import { duplicate, type Errors, forbidden, invalid, invalidAll, refuseRepeated, tooMany } from '../field-error.ts';
import { validateStandardFinalizer } from '../object-meta.ts';
import { shownAddress, shownTaint } from '../server-form.ts';
import { validateQuantityOf } from './resources.ts';
import { validateTaintEffect } from './scheduling.ts';

const clearedMessage = 'field cannot be cleared once set';

/** The path is that of upstream, which reports taints below metadata. */
function validateTaints(taints: NonNullable<Node['spec']['taints']>, errors: Errors): void {
  const seen = new Set<string>();
  for (const [index, taint] of taints.entries()) {
    const at = `metadata.taints[${index}]`;
    const { key, value = '', effect } = taint;
    invalidAll(errors, `${at}.key`, key, labelKeyErrors(key));
    const messages = labelValueErrors(value);
    if (messages.length > 0) invalid(errors, `${at}.value`, value, messages.join(';'));
    validateTaintEffect(effect, false, `${at}.effect`, errors);
    const unique = `${key}:${effect}`;
    if (seen.has(unique)) {
      const detail = `Duplicate value: ${goJson(shownTaint(taint))}: taints must be unique by key and effect pair`;
      errors.push({ type: 'FieldValueDuplicate', field: at, detail });
    }
    seen.add(unique);
  }
}

function validateNodeStatus({ status }: Node, errors: Errors): void {
  for (const list of ['capacity', 'allocatable'] as const) {
    for (const [name, text] of Object.entries(status?.[list] ?? {})) {
      validateQuantityOf(name, text, `status.${list}.${name}`, errors);
    }
  }
  validateDeclaredFeatures(status?.declaredFeatures ?? [], errors);
}

function featureNameProblem(name: string): string | undefined {
  if (name.length > 253) return 'must be no more than 253 characters';
  if (/^[A-Z][a-zA-Z0-9]*(\/[a-zA-Z][a-zA-Z0-9]*)*$/.test(name)) return undefined;
  return "must start with an UpperCamelCase segment, with subsequent segments separated by '/' (e.g., MyFeature or MyFeature/mySubFeature), and contain only alphanumeric characters and slashes";
}

function validateDeclaredFeatures(names: readonly string[], errors: Errors): void {
  for (const [index, name] of names.entries()) {
    const field = `status.declaredFeatures[${index}]`;
    const previous = names[index - 1];
    if (name === previous) duplicate(errors, field, name);
    else if (name < (previous ?? '')) invalid(errors, field, name, 'list must be sorted alphabetically');
    const problem = featureNameProblem(name);
    if (problem !== undefined) invalid(errors, field, name, `invalid feature name ${JSON.stringify(name)}: ${problem}`);
  }
}

const mostPreemptionOwners = 20;

function validatePreemptionPolicy({ spec }: Node, errors: Errors): void {
  const field = 'spec.podPreemptionPolicy.disableResizePreemption';
  const owners = spec.podPreemptionPolicy?.disableResizePreemption ?? [];
  if (owners.length > mostPreemptionOwners) {
    tooMany(errors, field, owners.length, mostPreemptionOwners);
    return;
  }
  for (const [index, owner] of owners.entries()) invalidAll(errors, `${field}[${index}]`, owner, labelKeyErrors(owner));
  refuseRepeated(owners, field, errors);
}

export function validateNode(node: Node, errors: Errors): void {
  const { spec } = node;
  if (spec.taints !== undefined) validateTaints(spec.taints, errors);
  validateNodeStatus(node, errors);
  validatePreemptionPolicy(node, errors);
  for (const [index, cidr] of (spec.podCIDRs ?? []).entries()) {
    invalidAll(errors, `spec.podCIDRs[${index}]`, cidr, cidrErrors(cidr));
  }
  if (repeatsFamily(spec.podCIDRs ?? []))
    invalid(errors, 'spec.podCIDRs', spec.podCIDRs, 'may specify no more than one CIDR for each IP family');
}

/** The user that assigns pod CIDRs to nodes. It may add a CIDR of the second IP family when a running cluster becomes dual-stack. */
const rangeAllocator = 'system:serviceaccount:kube-system:node-controller';

export function validateNodeUpdate(node: Node, old: Node, errors: Errors, writer = ''): void {
  validateNode(node, errors);
  const before = old.spec.podCIDRs ?? [];
  const now = node.spec.podCIDRs ?? [];
  const isWidened = writer === rangeAllocator && before.length === 1 && now.length === 2 && now[0] === before[0];
  if (before.length > 0 && now.length === 0) invalid(errors, 'spec.podCIDRs', null, clearedMessage);
  else if (before.length > 0 && !isWidened && !equalJson(now, before)) {
    forbidden(errors, 'spec.podCIDRs', 'node updates may not change podCIDR except from "" to valid');
  }
  if (old.spec.providerID && node.spec.providerID !== old.spec.providerID) {
    invalid(
      errors,
      'spec.providerID',
      null,
      node.spec.providerID ? 'field cannot be modified once set' : clearedMessage,
    );
  }
  if (node.spec.externalID !== old.spec.externalID) forbidden(errors, 'spec.externalID', 'may not be updated');
  // Upstream validates taints twice, and reports each error twice.
  if (node.spec.taints !== undefined) validateTaints(node.spec.taints, errors);
}

export function validateNodeStatusUpdate(node: Node, _old: Node, errors: Errors): void {
  validateNodeStatus(node, errors);
  const seen = new Set<string>();
  for (const [index, address] of (node.status?.addresses ?? []).entries()) {
    const key = `${address.type}/${address.address}`;
    if (seen.has(key)) duplicate(errors, `status.addresses[${index}]`, shownAddress(address));
    seen.add(key);
  }
}

function validateSpecFinalizers({ spec }: Namespace, withIndex: boolean, errors: Errors): void {
  for (const [index, finalizer] of (spec.finalizers ?? []).entries()) {
    const field = withIndex ? `spec.finalizers[${index}]` : 'spec.finalizers';
    invalidAll(errors, field, finalizer, labelKeyErrors(finalizer));
    validateStandardFinalizer(finalizer, field, errors);
  }
}

export function validateNamespace(namespace: Namespace, errors: Errors): void {
  validateSpecFinalizers(namespace, false, errors);
}

export function validateNamespaceFinalize(namespace: Namespace, _old: Namespace, errors: Errors): void {
  validateSpecFinalizers(namespace, true, errors);
}

/** A namespace's phase must match whether it is being deleted. */
export function validateNamespaceStatus(namespace: Namespace, _old: Namespace, errors: Errors): void {
  const phase = namespace.status?.phase;
  if (namespace.metadata.deletionTimestamp === undefined) {
    if (phase !== 'Active') {
      invalid(errors, 'status.Phase', phase, "may only be 'Active' if `deletionTimestamp` is empty");
    }
  } else if (phase !== 'Terminating') {
    invalid(errors, 'status.Phase', phase, "may only be 'Terminating' if `deletionTimestamp` is not empty");
  }
}
