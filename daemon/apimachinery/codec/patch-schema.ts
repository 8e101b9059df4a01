import { apiFacts, type FieldType } from './schema.ts';

/** The strategic merge rules of one field. */
export interface PatchField {
  readonly replace: boolean;
  readonly merge: boolean;
  /** Key of the maps of a merged list; empty for a list of scalars. */
  readonly mergeKey: string;
  /** All the keys of such a map. A port's merge key is its number, and its other key is its protocol. */
  readonly keys: readonly string[];
  /** The value, or each element, is a union: a manifest that names some of its fields drops the others. */
  readonly retainsKeys: boolean;
  /** Type of the value, of the list's elements, or of the map's values. */
  readonly element: PatchType;
}

/** The type of a value: a schema's name, the type of a map's values, or unknown (merged by JSON's own rules). */
export type PatchType = { readonly definition: string } | { readonly values: FieldType } | undefined;

const unknownField: PatchField = {
  replace: false,
  merge: false,
  mergeKey: '',
  keys: [],
  retainsKeys: false,
  element: undefined,
};
const cache = new Map<string, Map<string, PatchField>>();

/** A plain `in` would find the `map` that every array has. */
function isList(type: Exclude<FieldType, string>): type is readonly [FieldType] {
  return Array.isArray(type);
}

function typeOf(type: FieldType): PatchType {
  if (typeof type === 'string') return type.startsWith('@') ? { definition: type.slice(1) } : undefined;
  return isList(type) ? typeOf(type[0]) : { values: type.map };
}

export function patchTypeOf(definition: string): PatchType {
  return apiFacts.definitions[definition] === undefined ? undefined : { definition };
}

/** The patch strategy of the field `name` of a value of `type`. */
export function patchField(type: PatchType, name: string): PatchField {
  if (type === undefined) return unknownField;
  if ('values' in type) return { ...unknownField, element: typeOf(type.values) };
  let fields = cache.get(type.definition);
  if (fields === undefined) {
    fields = new Map();
    cache.set(type.definition, fields);
    for (const [field, facts] of Object.entries(apiFacts.definitions[type.definition]?.fields ?? {})) {
      const strategies = facts.strategy?.split(',') ?? [];
      fields.set(field, {
        replace: strategies.includes('replace'),
        merge: strategies.includes('merge'),
        mergeKey: facts.mergeKey ?? '',
        keys: [...new Set([facts.mergeKey ?? [], facts.listMapKeys ?? []].flat())],
        retainsKeys: strategies.includes('retainKeys'),
        element: typeOf(facts.t),
      });
    }
  }
  return fields.get(name) ?? unknownField;
}
