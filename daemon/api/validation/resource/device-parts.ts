import { labelKeyErrors, labelValueErrors } from '../../../apimachinery/label-syntax.ts';
import { dns1123Label } from '../../../apimachinery/name-syntax.ts';
import type { CounterSet, DeviceCounterConsumption, DeviceTaint } from '../../../apimachinery/types/resource-v1.ts';
import {
  duplicate,
  type Errors,
  invalid,
  invalidAll,
  repeatedAt,
  requireChoice,
  required,
  tooMany,
} from '../field-error.ts';
import { validateList } from './devices.ts';

/** Validates a device's taints, counter consumption and binding conditions. */

const mostCounters = 32;
const mostConditions = 4;
const effects = ['NoExecute', 'NoSchedule', 'None'];

export function validateTaint({ key = '', value = '', effect }: DeviceTaint, field: string, errors: Errors): void {
  invalidAll(errors, `${field}.key`, key, labelKeyErrors(key));
  if (value !== '') invalidAll(errors, `${field}.value`, value, labelValueErrors(value));
  requireChoice(effect, effects, `${field}.effect`, errors);
}

function validateCounters(name: string, nameField: string, counters: object, field: string, errors: Errors): void {
  if (name === '') required(errors, nameField);
  else invalidAll(errors, nameField, name, dns1123Label(name));
  const names = Object.keys(counters);
  if (names.length === 0) required(errors, field);
  else if (names.length > mostCounters) tooMany(errors, field, names.length, mostCounters);
  else for (const counter of names) invalidAll(errors, field, counter, dns1123Label(counter));
}

export function validateCounterSet({ name = '', counters = {} }: CounterSet, field: string, errors: Errors): void {
  validateCounters(name, `${field}.name`, counters, `${field}.counters`, errors);
}

export function validateConsumption(consumed: DeviceCounterConsumption, field: string, errors: Errors): void {
  const { counterSet = '', counters = {} } = consumed;
  validateCounters(counterSet, `${field}.counterSet`, counters, `${field}.counters`, errors);
}

interface Binding {
  readonly bindingConditions?: readonly string[];
  readonly bindingFailureConditions?: readonly string[];
}

/** Conditions that a pod waits for before it is bound, and those that say that there is nothing to wait for. */
export function validateBinding(device: Binding, field: string, errors: Errors): void {
  const { bindingConditions: wanted = [], bindingFailureConditions: failures = [] } = device;
  const wantedField = `${field}.bindingConditions`;
  const failureField = `${field}.bindingFailureConditions`;
  const validate = (condition: string, at: string) => invalidAll(errors, at, condition, labelKeyErrors(condition));
  validateList(wanted, mostConditions, wantedField, errors, validate);
  validateList(failures, mostConditions, failureField, errors, validate);
  const wantedAgain = repeatedAt(wanted);
  for (const [index, condition] of wanted.entries()) {
    if (wantedAgain.has(index)) duplicate(errors, `${wantedField}[${index}]`, condition);
  }
  const failuresAgain = repeatedAt(failures);
  for (const [index, condition] of failures.entries()) {
    const at = `${failureField}[${index}]`;
    if (failuresAgain.has(index)) duplicate(errors, at, condition);
    if (wanted.includes(condition)) {
      invalid(errors, at, condition, 'bindingFailureConditions must not overlap with bindingConditions');
    }
  }
  if (wanted.length === 0 && failures.length > 0) {
    const why = 'bindingConditions are required to use bindingFailureConditions';
    invalid(errors, wantedField, device.bindingConditions, why);
  }
  if (failures.length === 0 && wanted.length > 0) {
    const why = 'bindingFailureConditions are required to use bindingConditions';
    invalid(errors, failureField, device.bindingFailureConditions, why);
  }
}
