import { spend } from '../cost.ts';
import { fail, noSuchOverload } from '../errors.ts';
import { CelMap, Duration, isList, Optional, Uint, type Value } from '../values.ts';
import type { Library } from './library.ts';
import { notCalled } from './operators.ts';

function isZero(value: Value): boolean {
  if (isList(value) || value instanceof Uint8Array) return value.length === 0;
  if (value instanceof Uint || value instanceof Duration) return value.value === 0n;
  return value instanceof CelMap ? value.size === 0 : !value && !Number.isNaN(value);
}

function present(list: readonly Value[]): Value[] {
  spend(Math.floor(list.length / 20));
  const values = list.map((item) => (item instanceof Optional ? item.value : noSuchOverload()));
  return values.filter((value) => value !== undefined);
}

export const optionals: Library = {
  'optional.of(V): optional_type(V)': (value: Value) => new Optional(value),
  'optional.ofNonZeroValue(V): optional_type(V)': (value: Value) => new Optional(isZero(value) ? undefined : value),
  'optional.none(): optional_type(V)': () => new Optional(undefined),
  'optional.unwrap(list(optional_type(V))): list(V)': present,
  '(list(optional_type(V))).unwrapOpt(): list(V)': present,
  '(optional_type(V)).value(): V': ({ value }: Optional) =>
    value === undefined ? fail('optional.none() dereference') : value,
  '(optional_type(V)).hasValue(): bool': ({ value }: Optional) => value !== undefined,
  '(optional_type(V)).or(optional_type(V)): optional_type(V)': notCalled,
  '(optional_type(V)).orValue(V): V': notCalled,
  '(list(V)).first(): optional_type(V)': (list: readonly Value[]) => new Optional(list[0]),
  '(list(V)).last(): optional_type(V)': (list: readonly Value[]) => new Optional(list.at(-1)),
};
