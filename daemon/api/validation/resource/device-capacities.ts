import { aboveZero } from '../../../apimachinery/name-syntax.ts';
import { parseQuantity, type Quantity } from '../../../apimachinery/quantity.ts';
import type { CapacityRequestPolicyRange, DeviceCapacity } from '../../../apimachinery/types/resource-v1.ts';
import { type Errors, forbidden, invalid, required, tooMany } from '../field-error.ts';

/** Validates the request policies for the capacity of a device that several claims share. */

const mostValues = 10;

type Capacity = string | number;
const quantity = (value: Capacity | undefined) => (value === undefined ? undefined : parseQuantity(value));

/** The values that can be asked for, one by one: rising, within the capacity, the default among them. */
function validateValues(
  values: readonly Quantity[],
  standard: Quantity,
  whole: Quantity,
  at: string,
  errors: Errors,
): void {
  for (const [index, value] of values.entries()) {
    if (index > 0 && values[index - 1]!.compare(value) > 0) {
      invalid(errors, `${at}[${index}]`, String(value), 'values must be sorted in ascending order');
    }
  }
  if (values.length > mostValues) tooMany(errors, at, values.length, mostValues);
  else {
    for (const [index, value] of values.entries()) {
      if (value.compare(whole) <= 0) continue;
      invalid(errors, `${at}[${index}]`, String(value), `option is larger than capacity value: ${whole}`);
    }
  }
  if (!values.some((value) => value.equals(standard))) {
    invalid(errors, at, String(standard), 'default value is not valid according to the requestPolicy');
  }
}

/** The range that can be asked for, in steps from its beginning. */
function validateRange(
  range: CapacityRequestPolicyRange,
  standard: Quantity,
  whole: Quantity,
  at: string,
  errors: Errors,
): void {
  const [min, max, step] = [quantity(range.min), quantity(range.max), quantity(range.step)];
  if (min === undefined) {
    required(errors, `${at}.min`, 'required when validRange is defined');
    return;
  }
  const refuse = (name: string, value: Quantity, why: string) => invalid(errors, `${at}.${name}`, String(value), why);
  if (min.compare(whole) > 0) refuse('min', min, `min is larger than capacity value: ${whole}`);
  if (standard.compare(min) < 0) refuse('default', standard, `default is less than min: ${min}`);
  if (max !== undefined) {
    if (min.compare(max) > 0) refuse('max', min, `min is larger than max: ${max}`);
    if (max.compare(whole) > 0) refuse('max', max, `max is larger than capacity value: ${whole}`);
    if (standard.compare(max) > 0) refuse('default', standard, `default is more than max: ${max}`);
  }
  if (step === undefined) return;
  if (step.sign <= 0) {
    refuse('step', step, aboveZero);
    return;
  }
  const next = min.add(step);
  if (next.compare(whole) > 0) refuse('step', step, `one step ${next} is larger than capacity value: ${whole}`);
  for (const value of max === undefined ? [standard] : [standard, max]) {
    if ((value.nanos - min.nanos) % step.nanos === 0n) continue;
    refuse('step', value, `value is not a multiple of a given step (${step}) from (${min})`);
  }
}

export function validateCapacity(capacity: DeviceCapacity, isShared: boolean, field: string, errors: Errors): void {
  const policy = capacity.requestPolicy;
  if (policy === undefined) return;
  const at = `${field}.requestPolicy`;
  if (!isShared) {
    forbidden(errors, at, 'allowMultipleAllocations must be true');
    return;
  }
  const { validValues = [], validRange } = policy;
  if (validValues.length > 0 && validRange !== undefined) {
    const why = 'cannot specify "validValues" and "validRange" at the same time';
    forbidden(errors, at, `exactly one policy can be specified, ${why}`);
    return;
  }
  const name = validValues.length > 0 ? 'validValues' : 'validRange';
  if (validValues.length === 0 && validRange === undefined) return;
  const standard = quantity(policy.default ?? undefined);
  if (standard === undefined) {
    required(errors, `${at}.default`, `required when ${name} is defined`);
    return;
  }
  const whole = parseQuantity(capacity.value);
  if (validRange === undefined) {
    validateValues(validValues.map(parseQuantity), standard, whole, `${at}.${name}`, errors);
  } else validateRange(validRange, standard, whole, `${at}.${name}`, errors);
}
