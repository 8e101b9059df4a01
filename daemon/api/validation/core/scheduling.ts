import { labelKeyErrors, labelValueErrors } from '../../../apimachinery/label-syntax.ts';
import { aboveZero, dns1123Label, dns1123Subdomain, inclusiveRange } from '../../../apimachinery/name-syntax.ts';
import type {
  Affinity,
  NodeSelector,
  NodeSelectorTerm,
  PodAffinityTerm,
  Toleration,
  TopologySpreadConstraint,
} from '../../../apimachinery/types/core-v1.ts';
import type { LabelSelector } from '../../../apimachinery/types/meta-v1.ts';
import { duplicate, type Errors, forbidden, invalid, invalidAll, notSupported, required } from '../field-error.ts';
import { validateLabelSelector } from '../label-selector.ts';

const taintEffects = ['NoSchedule', 'PreferNoSchedule', 'NoExecute'];

export function validateTaintEffect(
  effect: string | undefined,
  allowEmpty: boolean,
  field: string,
  errors: Errors,
): void {
  if (!effect) {
    if (!allowEmpty) required(errors, field);
  } else if (!taintEffects.includes(effect)) notSupported(errors, field, effect, taintEffects);
}

export function validateTolerations(
  tolerations: readonly Toleration[] | undefined,
  field: string,
  errors: Errors,
): void {
  for (const [index, toleration] of (tolerations ?? []).entries()) {
    const at = `${field}[${index}]`;
    const { key = '', operator = '', value = '', effect = '' } = toleration;
    if (key !== '') invalidAll(errors, `${at}.key`, key, labelKeyErrors(key));
    if (key === '' && operator !== 'Exists') {
      invalid(
        errors,
        `${at}.operator`,
        operator,
        'operator must be Exists when `key` is empty, which means "match all values and all keys"',
      );
    }
    if (toleration.tolerationSeconds !== undefined && effect !== 'NoExecute') {
      invalid(errors, `${at}.effect`, effect, "effect must be 'NoExecute' when `tolerationSeconds` is set");
    }
    if (operator === '' || operator === 'Equal') {
      const messages = labelValueErrors(value);
      if (messages.length > 0) invalid(errors, `${at}.operator`, value, messages.join(';'));
    } else if (operator === 'Exists') {
      if (value !== '') invalid(errors, `${at}.operator`, value, "value must be empty when `operator` is 'Exists'");
    } else notSupported(errors, `${at}.operator`, operator, ['Equal', 'Exists']);
    validateTaintEffect(effect, true, `${at}.effect`, errors);
  }
}

const nodeOperators = ['In', 'NotIn', 'Exists', 'DoesNotExist', 'Gt', 'Lt'];

/** `isHard`: of a preference the values are not looked at. */
function validateNodeSelectorTerm(term: NodeSelectorTerm, field: string, errors: Errors, isHard = true): void {
  for (const [index, { key, operator, values = [] }] of (term.matchExpressions ?? []).entries()) {
    const at = `${field}.matchExpressions[${index}]`;
    validateNodeRequirement(operator, values, at, errors);
    invalidAll(errors, `${at}.key`, key, labelKeyErrors(key));
    for (const [place, value] of isHard ? values.entries() : []) {
      invalidAll(errors, `${at}.values[${place}]`, value, labelValueErrors(value));
    }
  }
  for (const [index, { key, operator, values = [] }] of (term.matchFields ?? []).entries()) {
    const at = `${field}.matchFields[${index}]`;
    if (operator !== 'In' && operator !== 'NotIn')
      invalid(errors, `${at}.operator`, operator, 'not a valid selector operator');
    else if (values.length !== 1) {
      required(
        errors,
        `${at}.values`,
        "must be only one value when `operator` is 'In' or 'NotIn' for node field selector",
      );
    }
    if (key !== 'metadata.name') invalid(errors, `${at}.key`, key, 'not a valid field selector key');
    else
      for (const [place, name] of values.entries()) {
        invalidAll(errors, `${at}.values[${place}]`, name, dns1123Subdomain(name));
      }
  }
}

export function validateNodeSelector(selector: NodeSelector, field: string, errors: Errors): void {
  const terms = selector.nodeSelectorTerms ?? [];
  const at = `${field}.nodeSelectorTerms`;
  if (terms.length === 0) required(errors, at, 'must have at least one node selector term');
  for (const [index, term] of terms.entries()) validateNodeSelectorTerm(term, `${at}[${index}]`, errors);
}

function validateNodeRequirement(operator: string, values: readonly string[], at: string, errors: Errors): void {
  if (!nodeOperators.includes(operator)) {
    invalid(errors, `${at}.operator`, operator, 'not a valid selector operator');
  } else if (operator === 'In' || operator === 'NotIn') {
    if (values.length === 0) required(errors, `${at}.values`, "must be specified when `operator` is 'In' or 'NotIn'");
  } else if (operator === 'Gt' || operator === 'Lt') {
    if (values.length !== 1) {
      required(errors, `${at}.values`, "must be specified single value when `operator` is 'Lt' or 'Gt'");
    }
  } else if (values.length > 0) {
    forbidden(errors, `${at}.values`, "may not be specified when `operator` is 'Exists' or 'DoesNotExist'");
  }
}

/**
 * `matchLabelKeys` and `mismatchLabelKeys`: the pod's own values of these labels narrow the selector, which must be there
 * and must not name a key that has only one value left to match.
 */
function validateLabelKeys(
  keys: readonly string[] | undefined,
  selector: LabelSelector | undefined,
  field: string,
  errors: Errors,
): void {
  if (keys === undefined || keys.length === 0) return;
  if (selector === undefined) forbidden(errors, field, 'must not be specified when labelSelector is not set');
  else for (const [index, key] of keys.entries()) invalidAll(errors, `${field}[${index}]`, key, labelKeyErrors(key));
}

function validatePodAffinityTerm(term: PodAffinityTerm, field: string, errors: Errors): void {
  validateLabelSelector(term.labelSelector, `${field}.labelSelector`, errors);
  validateLabelSelector(term.namespaceSelector, `${field}.namespaceSelector`, errors);
  for (const name of term.namespaces ?? []) invalidAll(errors, `${field}.namespace`, name, dns1123Label(name));
  validateLabelKeys(term.matchLabelKeys, term.labelSelector, `${field}.matchLabelKeys`, errors);
  validateLabelKeys(term.mismatchLabelKeys, term.labelSelector, `${field}.mismatchLabelKeys`, errors);
  for (const [index, key] of (term.matchLabelKeys ?? []).entries()) {
    if (!term.mismatchLabelKeys?.includes(key)) continue;
    const message = 'exists in both matchLabelKeys and mismatchLabelKeys';
    invalid(errors, `${field}.matchLabelKeys[${index}]`, key, message);
  }
  if (!term.topologyKey) required(errors, `${field}.topologyKey`, 'can not be empty');
  invalidAll(errors, `${field}.topologyKey`, term.topologyKey, labelKeyErrors(term.topologyKey));
}

const weightMessage = 'must be in the range 1-100';

export function validateAffinity(affinity: Affinity | undefined, field: string, errors: Errors): void {
  if (affinity === undefined) return;
  const node = affinity.nodeAffinity;
  if (node !== undefined) {
    const at = `${field}.nodeAffinity`;
    const hard = node.requiredDuringSchedulingIgnoredDuringExecution;
    if (hard !== undefined) {
      validateNodeSelector(hard, `${at}.requiredDuringSchedulingIgnoredDuringExecution`, errors);
    }
    for (const [index, soft] of (node.preferredDuringSchedulingIgnoredDuringExecution ?? []).entries()) {
      const term = `${at}.preferredDuringSchedulingIgnoredDuringExecution[${index}]`;
      if (soft.weight <= 0 || soft.weight > 100) invalid(errors, `${term}.weight`, soft.weight, weightMessage);
      validateNodeSelectorTerm(soft.preference ?? {}, `${term}.preference`, errors, false);
    }
  }
  for (const name of ['podAffinity', 'podAntiAffinity'] as const) {
    const side = affinity[name];
    for (const [index, term] of (side?.requiredDuringSchedulingIgnoredDuringExecution ?? []).entries()) {
      validatePodAffinityTerm(
        term,
        `${field}.${name}.requiredDuringSchedulingIgnoredDuringExecution[${index}]`,
        errors,
      );
    }
    for (const [index, soft] of (side?.preferredDuringSchedulingIgnoredDuringExecution ?? []).entries()) {
      const at = `${field}.${name}.preferredDuringSchedulingIgnoredDuringExecution[${index}]`;
      if (soft.weight <= 0 || soft.weight > 100) invalid(errors, `${at}.weight`, soft.weight, weightMessage);
      if (soft.podAffinityTerm === undefined) required(errors, `${at}.podAffinityTerm`);
      else validatePodAffinityTerm(soft.podAffinityTerm, `${at}.podAffinityTerm`, errors);
    }
  }
}

const unsatisfiable = ['DoNotSchedule', 'ScheduleAnyway'];

const inclusionPolicies = ['Honor', 'Ignore'];

export function validateTopologySpread(
  constraints: readonly TopologySpreadConstraint[] | undefined,
  field: string,
  errors: Errors,
): void {
  if (constraints === undefined) return;
  const lastOf = new Map(constraints.map((one, index) => [`${one.topologyKey} ${one.whenUnsatisfiable}`, index]));
  for (const [index, constraint] of constraints.entries()) {
    const at = `${field}[${index}]`;
    const { maxSkew, topologyKey, whenUnsatisfiable, minDomains } = constraint;
    if (!(maxSkew > 0)) invalid(errors, `${at}.maxSkew`, maxSkew ?? 0, aboveZero);
    if (!topologyKey) required(errors, `${at}.topologyKey`, 'can not be empty');
    if (!unsatisfiable.includes(whenUnsatisfiable)) {
      notSupported(errors, `${at}.whenUnsatisfiable`, whenUnsatisfiable ?? '', unsatisfiable);
    }
    if (lastOf.get(`${topologyKey} ${whenUnsatisfiable}`) !== index) {
      duplicate(errors, `${at}.{topologyKey, whenUnsatisfiable}`, `{${topologyKey}, ${whenUnsatisfiable}}`);
    }
    if (minDomains !== undefined) {
      if (minDomains <= 0) invalid(errors, `${at}.minDomains`, minDomains, aboveZero);
      if (whenUnsatisfiable !== 'DoNotSchedule') {
        const message = `can only use minDomains if whenUnsatisfiable=DoNotSchedule, not ${whenUnsatisfiable}`;
        invalid(errors, `${at}.minDomains`, minDomains, message);
      }
    }
    for (const name of ['nodeAffinityPolicy', 'nodeTaintsPolicy'] as const) {
      const policy = constraint[name];
      if (policy !== undefined && !inclusionPolicies.includes(policy)) {
        notSupported(errors, `${at}.${name}`, policy, inclusionPolicies);
      }
    }
    validateLabelKeys(constraint.matchLabelKeys, constraint.labelSelector, `${at}.matchLabelKeys`, errors);
    validateLabelSelector(constraint.labelSelector, `${at}.labelSelector`, errors);
  }
}

export const deadlineMessage = inclusiveRange(1, 0x7fffffff);
