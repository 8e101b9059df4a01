import type { Device, DeviceAttribute } from '../types/resource-v1.ts';
import type { CostBudget } from './cost.ts';
import { CelCompileError, fail } from './errors.ts';
import { JsonMap } from './json-values.ts';
import { readQuantity } from './library/quantities.ts';
import { Version } from './library/semver.ts';
import { Program, tryCompile } from './program.ts';
import { objectType, typeText } from './types.ts';
import { longTypeName, typeOfValue, type Value } from './values.ts';

/** Attributes and capacities by domain, then by name. */
const device = objectType('kubernetes.DRADevice', {
  driver: 'string',
  attributes: 'map(string, map(string, dyn))',
  capacity: 'map(string, map(string, dyn))',
  allowMultipleAllocations: 'bool',
});
const environment = { variables: new Map([['device', device]]), hasBind: true };

/** Why an expression cannot choose devices, in the words of upstream; undefined when it can. */
export function deviceSelectorProblem(expression: string): string | undefined {
  const program = tryCompile(expression, environment);
  if (program instanceof CelCompileError) return `compilation failed: ${program.message}`;
  const { type } = program;
  if (type.name === 'bool' || type.name === 'dyn') return undefined;
  return `must evaluate to bool or the unknown type, not ${typeText(type)}`;
}

function attributeValue({ int, bool, string, version, ints, bools, strings, versions }: DeviceAttribute): Value {
  if (int !== undefined) return BigInt(int);
  if (version !== undefined) return new Version(version);
  const list = bools ?? strings ?? ints?.map(BigInt) ?? versions?.map((one) => new Version(one));
  return bool ?? string ?? list ?? fail('unsupported attribute value');
}

/** Attributes or capacities by domain. A name without a domain has the driver's, and an unknown domain is an empty map. */
class Domains<T> extends JsonMap {
  constructor(driver: string, values: Readonly<Record<string, T>>, convert: (value: T) => Value) {
    const domains: Record<string, Record<string, T>> = Object.create(null);
    for (const [qualified, value] of Object.entries(values)) {
      const slash = qualified.indexOf('/');
      const domain = slash < 0 ? driver : qualified.slice(0, slash);
      domains[domain] ??= Object.create(null);
      domains[domain]![qualified.slice(slash + 1)] = value;
    }
    super(domains, (names) => new JsonMap(names as Record<string, T>, (value) => convert(value as T)));
  }

  override has(key: Value): boolean {
    return super.get(key) !== undefined;
  }

  override get(key: Value): Value {
    return super.get(key) ?? new JsonMap({});
  }
}

/** Compiles a stored selector, or throws a `CelCompileError`. The returned function may throw a `CelRuntimeError`. */
export function deviceMatcher(expression: string): (driver: string, device: Device, budget: CostBudget) => boolean {
  const program = new Program(expression, { ...environment, isStored: true });
  return (driver, { attributes = {}, capacity = {}, allowMultipleAllocations = false }, budget) => {
    const fields = {
      driver,
      allowMultipleAllocations,
      attributes: new Domains(driver, attributes, attributeValue),
      capacity: new Domains(driver, capacity, ({ value }) => readQuantity(String(value))),
    };
    const result = program.evaluate({ device: new JsonMap(fields, (value) => value as Value) }, budget);
    if (typeof result === 'boolean') return result;
    return fail(`CEL result of type ${longTypeName(typeOfValue(result))} could not be converted to bool`);
  };
}
