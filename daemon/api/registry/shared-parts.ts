import { isObject, type JsonObject } from '../../apimachinery/json-value.ts';
import type { KubernetesObject } from '../../apimachinery/resource.ts';
import { BoundedCache, cacheBytes } from '../../lib/bounded-cache.ts';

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

const lastOfFamily = new BoundedCache<WeakRef<KubernetesObject>>(cacheBytes.small);

/**
 * Returns `object` in the form in which it is kept, and a weak reference to that. The pods of one controller differ in
 * little but their names: sharing the rest leaves the garbage collector a fraction of the objects to mark.
 */
export function shareWithSiblings<T extends KubernetesObject>(object: T): [T, WeakRef<T>] {
  const { generateName, namespace } = object.metadata ?? {};
  if (generateName === undefined) return [object, new WeakRef(object)];
  const family = `${object.kind}/${namespace}/${generateName}`;
  const shared = withPartsOf(object, lastOfFamily.get(family)?.deref());
  const reference = new WeakRef(shared);
  lastOfFamily.set(family, reference, 0);
  return [shared, reference];
}
