import { isObject, type JsonObject } from './json-value.ts';

/** Returns a value that is encoded exactly as `value` is, made of the parts of `model` wherever they are equal. Changes neither. */
export function withPartsOf<T>(value: T, model: unknown): T {
  // The model's: equal strings are still two strings.
  if (Object.is(value, model)) return model as T;
  if (Array.isArray(value)) return (Array.isArray(model) ? arrayWithPartsOf(value, model) : value) as T;
  return (isObject(value) && isObject(model) ? objectWithPartsOf(value, model) : value) as T;
}

function arrayWithPartsOf(value: readonly unknown[], model: readonly unknown[]): readonly unknown[] {
  const items = value.map((item, index) => withPartsOf(item, model[index]));
  return items.length === model.length && items.every((item, index) => Object.is(item, model[index])) ? model : items;
}

function objectWithPartsOf(value: JsonObject, model: JsonObject): JsonObject {
  const modelNames = Object.keys(model);
  const copy = { ...value };
  let count = 0;
  let isEqual = true;
  for (const name in copy) {
    const isInPlace = name === modelNames[count++];
    if (isInPlace || Object.hasOwn(model, name)) copy[name] = withPartsOf(copy[name], model[name]);
    isEqual &&= isInPlace && Object.is(copy[name], model[name]);
  }
  return isEqual && count === modelNames.length ? model : copy;
}
