import { isCustomSchema } from '../../apimachinery/codec/custom-schemas.ts';
import { goFields } from '../../apimachinery/codec/go-fields.ts';
import { type FieldType, schemaNamed } from '../../apimachinery/codec/schema.ts';
import { isObject } from '../../apimachinery/json-value.ts';

/**
 * An object with its fields in the order in which upstream writes them: of a built-in kind as its type lists them, of
 * a custom one by name. Only messages that show an object need it.
 */
export function inFieldOrder(definition: string, object: unknown): unknown {
  return isCustomSchema(definition) ? sortedByName(object) : ordered(`@${definition}`, object);
}

/** Sorts keys by name, as Go does when it encodes a map. */
export function sortedByName(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(sortedByName);
  if (!isObject(value)) return value;
  const names = Object.keys(value).sort();
  return Object.fromEntries(names.map((name) => [name, sortedByName(value[name])]));
}

function ordered(type: FieldType | undefined, value: unknown): unknown {
  if (Array.isArray(value)) {
    const element = Array.isArray(type) ? (type[0] as FieldType) : undefined;
    return value.map((item) => ordered(element, item));
  }
  if (!isObject(value)) return value;
  if (typeof type === 'object' && !Array.isArray(type)) {
    const element = (type as { map: FieldType }).map;
    return Object.fromEntries(
      Object.keys(value)
        .sort()
        .map((name) => [name, ordered(element, value[name])]),
    );
  }
  const fields = typeof type === 'string' && type.startsWith('@') ? schemaNamed(type.slice(1)).fields : undefined;
  if (fields === undefined) return value;
  const order = [...goFields((type as string).slice(1)).keys()];
  const place = (name: string) => (Object.hasOwn(fields, name) ? order.indexOf(name) : order.length);
  const names = Object.keys(value).sort((left, right) => place(left) - place(right));
  return Object.fromEntries(names.map((name) => [name, ordered(fields[name]?.t, value[name])]));
}
