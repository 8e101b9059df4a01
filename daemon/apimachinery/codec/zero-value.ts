import { goFields } from './go-fields.ts';
import { type FieldType, schemaNamed } from './schema.ts';

/**
 * An object that says nothing, as Go writes it. One thing differs, so that our types hold: a list that the schema requires is empty
 * and a required pointer is absent, where Go has null. Nearly all such objects are refused.
 */
export function emptyObject(definition: string): Record<string, unknown> {
  const { fields = {}, required = [] } = schemaNamed(definition);
  const object: Record<string, unknown> = {};
  for (const [name, { isPointer, isAlwaysWritten }] of goFields(definition)) {
    if (!isAlwaysWritten) continue;
    const { t } = fields[name]!;
    if (!required.includes(name) && (isPointer || typeof t !== 'string')) object[name] = null;
    else if (!isPointer) object[name] = zeroValue(t);
  }
  return object;
}

/** Go's zero value of a type. */
export function zeroValue(type: FieldType): unknown {
  if (typeof type !== 'string') return Array.isArray(type) ? [] : {};
  if (!type.startsWith('@')) return scalarZeros[type] ?? null;
  if (type.endsWith('.resource.Quantity')) return '0';
  const { t } = schemaNamed(type.slice(1));
  return t === undefined ? emptyObject(type.slice(1)) : zeroValue(t);
}

const scalarZeros: Readonly<Record<string, unknown>> = {
  string: '',
  byte: '',
  boolean: false,
  int32: 0,
  int64: 0,
  double: 0,
  'int-or-string': 0,
};
