import { CelRuntimeError } from '../../apimachinery/cel/errors.ts';
import { copyJson } from '../../apimachinery/json-value.ts';
import { numberText, replaceWithin } from '../../apimachinery/written-numbers.ts';
import type { JsonSchema } from './json-schema.ts';

/**
 * Whole numbers that a request has written as fractions (`1.0`). A schema takes them for integers and they are stored as
 * such, but rules over integers fail at them. For each object the steps that lead to them.
 */
const written = new WeakMap<object, readonly (readonly string[])[]>();

/** Makes plain numbers, in place, of those that hold their text, and remembers which they were. */
export function takeFractions(object: object): void {
  const found: string[][] = [];
  const plainWithin = (value: unknown, steps: readonly string[]): unknown =>
    replaceWithin(value, (item, key) => {
      if (typeof item !== 'symbol') return plainWithin(item, [...steps, key]);
      found.push([...steps, key]);
      return Number(numberText(item));
    });
  plainWithin(object, []);
  written.set(object, found);
}

/** A copy that shares nothing with `object` but this knowledge. */
export function cloneWithFractions<T extends object>(object: T): T {
  const copy = copyJson(object);
  const found = written.get(object);
  if (found !== undefined) written.set(copy, found);
  return copy;
}

/** By the array or object that holds them, the keys of such numbers. */
export type Fractions = ReadonlyMap<object, ReadonlySet<string>>;

/** Returns the object's integers that were written as fractions. Undefined for almost every object. */
export function fractionsIn(object: unknown): Fractions | undefined {
  const found = written.get(object as object);
  if (found === undefined) return undefined;
  const fractions = new Map<object, Set<string>>();
  for (const steps of found) {
    const key = steps.at(-1)!;
    const holder = steps
      .slice(0, -1)
      .reduce<unknown>((value, step) => (value as Record<string, unknown>)?.[step], object);
    if (typeof holder !== 'object' || holder === null) continue;
    const keys = fractions.getOrInsertComputed(holder, () => new Set());
    keys.add(key);
  }
  return fractions;
}

/** Returns the error that a rule gets for an integer that was written as a fraction; undefined where the schema asks for no integer. */
export function fractionError(schema: JsonSchema | undefined): CelRuntimeError | undefined {
  if (schema?.['x-kubernetes-int-or-string'] === true) {
    return new CelRuntimeError('invalid data, expected XIntOrString value to be either a string or integer');
  }
  return schema?.type === 'integer' ? new CelRuntimeError('invalid data, expected int, got float64') : undefined;
}
