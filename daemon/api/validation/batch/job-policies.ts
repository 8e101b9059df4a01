import { notNegative, qualifiedName } from '../../../apimachinery/name-syntax.ts';
import type { JobSpec, PodFailurePolicyRule, SuccessPolicyRule } from '../../../apimachinery/types/batch-v1.ts';
import {
  duplicate,
  type Errors,
  invalid,
  invalidAll,
  notSupported,
  repeatedAt,
  required,
  tooLong,
  tooMany,
} from '../field-error.ts';

/** When a Job fails or succeeds before its pods are through: `podFailurePolicy` and `successPolicy`. */

const mostRules = 20;
const mostExitCodes = 255;
const mostPatterns = 20;
const mostIndexesText = 64 * 1024;

const actions = ['Count', 'FailIndex', 'FailJob', 'Ignore'];
const operators = ['In', 'NotIn'];
const statuses = ['False', 'True', 'Unknown'];

/** A list of strings as Go prints it with `%q`. */
const quoted = (values: readonly string[]) => `[${values.map((value) => JSON.stringify(value)).join(' ')}]`;

/** As `requireChoice`, but the refusal of a missing value lists the choices too. */
function requireListed(value: string | undefined, supported: readonly string[], field: string, errors: Errors): void {
  if (!value) required(errors, field, `valid values: ${quoted(supported)}`);
  else if (!supported.includes(value)) notSupported(errors, field, value, supported);
}

/** A rule as a whole is refused without being shown. */
function invalidRule(errors: Errors, field: string, detail: string): void {
  errors.push({ type: 'FieldValueInvalid', field, detail: `Invalid value: ${detail}` });
}

type ExitCodes = NonNullable<PodFailurePolicyRule['onExitCodes']>;

function validateExitCodes(codes: ExitCodes, containers: ReadonlySet<string>, field: string, errors: Errors): void {
  const { containerName, operator, values = [] } = codes;
  requireListed(operator, operators, `${field}.operator`, errors);
  if (containerName !== undefined && !containers.has(containerName)) {
    const message = 'must be one of the container or initContainer names in the pod template';
    invalid(errors, `${field}.containerName`, containerName, message);
  }
  const at = `${field}.values`;
  if (values.length === 0) invalid(errors, at, values, 'at least one value is required');
  else if (values.length > mostExitCodes) tooMany(errors, at, values.length, mostExitCodes);
  const repeated = repeatedAt(values);
  for (const [index, code] of values.entries()) {
    if (operator === 'In' && code === 0) invalid(errors, `${at}[${index}]`, code, 'must not be 0 for the In operator');
    if (repeated.has(index)) duplicate(errors, `${at}[${index}]`, code);
  }
  if (values.some((code, index) => index > 0 && values[index - 1]! > code)) {
    invalid(errors, at, values, 'must be ordered');
  }
}

export function validatePodFailurePolicy(spec: JobSpec, field: string, errors: Errors): void {
  const rules = spec.podFailurePolicy?.rules ?? [];
  const { containers, initContainers = [] } = spec.template.spec;
  const names = new Set([...containers, ...initContainers].map(({ name }) => name));
  if (rules.length > mostRules) tooMany(errors, `${field}.rules`, rules.length, mostRules);
  for (const [index, { action, onExitCodes, onPodConditions = [] }] of rules.entries()) {
    const at = `${field}.rules[${index}]`;
    if (action === 'FailIndex' && spec.backoffLimitPerIndex === undefined) {
      invalid(errors, `${at}.action`, action, 'requires the backoffLimitPerIndex to be set');
    } else requireListed(action, actions, `${at}.action`, errors);
    if (onExitCodes !== undefined) validateExitCodes(onExitCodes, names, `${at}.onExitCodes`, errors);
    if (onPodConditions.length > mostPatterns) {
      tooMany(errors, `${at}.onPodConditions`, onPodConditions.length, mostPatterns);
    }
    for (const [place, { type, status }] of onPodConditions.entries()) {
      const pattern = `${at}.onPodConditions[${place}]`;
      invalidAll(errors, `${pattern}.type`, type, qualifiedName(type));
      requireListed(status, statuses, `${pattern}.status`, errors);
    }
    const both = onExitCodes !== undefined && onPodConditions.length > 0;
    const none = onExitCodes === undefined && onPodConditions.length === 0;
    if (both) invalidRule(errors, at, 'specifying both OnExitCodes and OnPodConditions is not supported');
    if (none) invalidRule(errors, at, 'specifying one of OnExitCodes and OnPodConditions is required');
  }
}

/** How many indexes a text such as `0,2-5` names; or what is wrong with it. */
export function countIndexes(text: string, completions: number): number | string {
  let last = -1;
  let total = 0;
  for (const interval of text === '' ? [] : text.split(',')) {
    const limits = interval.split('-');
    if (limits.length > 2)
      return `the fragment "${interval}" violates the requirement that an index interval can have at most two parts separated by '-'`;
    const numbers = limits.map((limit) => (/^\d+$/.test(limit) ? Number(limit) : undefined));
    const bad = numbers.indexOf(undefined);
    if (bad >= 0) return `cannot convert string to integer for index: "${limits[bad]}"`;
    const [from, to = from] = numbers as [number, number?];
    const beyond = [from, to].find((index) => index >= completions);
    if (beyond !== undefined) return `too large index: "${beyond}"`;
    if (limits.length === 2 && from >= to) return `non-increasing order, previous: ${from}, current: ${to}`;
    if (from <= last) return `non-increasing order, previous: ${last}, current: ${from}`;
    last = to;
    total += to - from + 1;
  }
  return total;
}

function validateSuccessRule(rule: SuccessPolicyRule, completions: number, at: string, errors: Errors): void {
  const { succeededCount, succeededIndexes } = rule;
  if (succeededCount === undefined && succeededIndexes === undefined) {
    required(errors, at, 'at least one of succeededCount or succeededIndexes must be specified');
  }
  let total: number | string = 0;
  if (succeededIndexes !== undefined) {
    const field = `${at}.succeededIndexes`;
    if (succeededIndexes.length > mostIndexesText) tooLong(errors, field, mostIndexesText);
    total = countIndexes(succeededIndexes, completions);
    if (typeof total === 'string') {
      invalid(errors, field, succeededIndexes, `error parsing succeededIndexes: ${total}`);
      total = 0;
    }
  }
  if (succeededCount === undefined) return;
  const field = `${at}.succeededCount`;
  if (succeededCount < 0) invalid(errors, field, succeededCount, notNegative);
  const notAbove = (most: number, what: string) => {
    if (succeededCount > most) {
      invalid(errors, field, succeededCount, `must be less than or equal to ${most} (the number of ${what})`);
    }
  };
  notAbove(completions, 'specified completions');
  if (succeededIndexes !== undefined) notAbove(total, 'indexes in the specified succeededIndexes field');
}

export function validateSuccessPolicy(spec: JobSpec, field: string, errors: Errors): void {
  if (spec.completionMode !== 'Indexed') {
    invalid(errors, field, spec.successPolicy, 'requires indexed completion mode');
    return;
  }
  const rules = spec.successPolicy?.rules ?? [];
  if (rules.length === 0) {
    required(errors, `${field}.rules`, 'at least one rules must be specified when the successPolicy is specified');
  }
  if (rules.length > mostRules) tooMany(errors, `${field}.rules`, rules.length, mostRules);
  for (const [index, rule] of rules.entries()) {
    validateSuccessRule(rule, spec.completions ?? 0, `${field}.rules[${index}]`, errors);
  }
}
