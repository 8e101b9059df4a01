import { own } from '../../lib/own-keys.ts';
import { stringifyExact } from '../exact-json.ts';
import { isAtomicStruct } from './atomic-structs.ts';
import { customSchema } from './custom-schemas.ts';
import { goFields } from './go-fields.ts';
import { apiFacts, type FieldSchema, type FieldType } from './schema.ts';
import { emptyObject } from './zero-value.ts';

/**
 * How server-side apply sees a value. A `leaf` has one owner as a whole: scalars, and what is declared atomic. `deduced`:
 * of no known type, so objects are maps and lists are leaves.
 */
export type Shape = Structure & {
  /** A custom resource's schema has no use for null here, so a map or list that loses its last part stays empty. */
  readonly refusesNull?: boolean;
};

type Structure =
  | { readonly kind: 'leaf'; readonly holds?: Held }
  | { readonly kind: 'deduced' }
  | { readonly kind: 'struct'; readonly fields: ReadonlyMap<string, ShapeField> }
  | { readonly kind: 'map'; readonly value: Shape }
  | { readonly kind: 'set' }
  | {
      readonly kind: 'keyed';
      readonly keys: readonly string[];
      readonly defaults: Readonly<Record<string, unknown>>;
      readonly element: Shape;
    };

export type ListShape = Extract<Shape, { kind: 'keyed' | 'set' }>;

/** The type that a leaf must have, where only one kind of value will do; `list`: each element of this shape. */
export type Held = 'string' | 'numeric' | 'boolean' | { readonly list: Shape };

export interface ShapeField {
  /** `f:spec`: how sets of fields name it. */
  readonly element: string;
  readonly shape: Shape;
  /** The value that upstream's Go struct has in this field before anyone sets it, which no manager owns. Undefined if there is none. */
  readonly always: unknown;
}

const leaf: Shape = { kind: 'leaf' };
const deduced: Shape = { kind: 'deduced' };

const scalars: Readonly<Record<string, Shape>> = {
  string: { kind: 'leaf', holds: 'string' },
  byte: { kind: 'leaf', holds: 'string' },
  int32: { kind: 'leaf', holds: 'numeric' },
  int64: { kind: 'leaf', holds: 'numeric' },
  double: { kind: 'leaf', holds: 'numeric' },
  boolean: { kind: 'leaf', holds: 'boolean' },
};

const structs = new Map<string, Shape>();

/** `isGranular`: a field may say that the parts of an atomic struct have owners of their own. */
function structShape(name: string, isGranular = false): Shape {
  if (isAtomicStruct(name) && !isGranular) return leaf;
  const known = structs.get(name);
  if (known !== undefined) return known;
  const definition = apiFacts.definitions[name];
  if (definition?.fields === undefined) return leaf;
  const fields = new Map<string, ShapeField>();
  // Known before it is whole: schemas may lead back to themselves.
  const shape: Shape = { kind: 'struct', fields };
  structs.set(name, shape);
  const empty = emptyObject(name);
  for (const [field, facts] of Object.entries(definition.fields)) {
    fields.set(field, { element: `f:${field}`, shape: shapeOf(facts.t, facts), always: empty[field] });
  }
  return shape;
}

function shapeOf(type: FieldType, facts: Partial<FieldSchema>): Shape {
  if (facts.mapType === 'atomic') return leaf;
  if (typeof type === 'string')
    return type.startsWith('@') ? structShape(type.slice(1), facts.mapType === 'granular') : (scalars[type] ?? leaf);
  if (Array.isArray(type)) {
    if (facts.listType === 'set') return { kind: 'set' };
    if (facts.listType !== 'map' || facts.listMapKeys === undefined) {
      return { kind: 'leaf', holds: { list: shapeOf(type[0] as FieldType, {}) } };
    }
    const keys = [...facts.listMapKeys].sort();
    const element = (type[0] as string).slice(1);
    const empty = emptyObject(element);
    const defaults = Object.fromEntries(
      keys.map((key) => [key, goFields(element).get(key)?.declaredDefault ?? empty[key]]),
    );
    return { kind: 'keyed', keys, defaults, element: shapeOf(type[0] as FieldType, {}) };
  }
  return { kind: 'map', value: shapeOf((type as { map: FieldType }).map, {}) };
}

const metadataDefinition = 'io.k8s.apimachinery.pkg.apis.meta.v1.ObjectMeta';

/** The shape of the objects of a schema; an empty name is a custom resource's: only its metadata is known. */
export function shapeOfSchemaName(definition: string): Shape {
  if (definition !== '') return customSchema(definition)?.shape ?? structs.get(definition) ?? structShape(definition);
  const known = structs.get('');
  if (known !== undefined) return known;
  const shape: Shape = {
    kind: 'struct',
    fields: new Map([
      ['metadata', { element: 'f:metadata', shape: structShape(metadataDefinition), always: {} }],
      ['spec', { element: 'f:spec', shape: deduced, always: {} }],
      ['status', { element: 'f:status', shape: deduced, always: {} }],
    ]),
  };
  structs.set('', shape);
  return shape;
}

/** The shape of a value that is a field of an object of `shape`. */
export function fieldOf(shape: Shape, name: string): ShapeField {
  const known = shape.kind === 'struct' ? shape.fields.get(name) : undefined;
  if (known !== undefined) return known;
  return { element: `f:${name}`, shape: shape.kind === 'map' ? shape.value : deduced, always: undefined };
}

/** `k:{"name":"a"}` of an element of a keyed list; undefined when a key without a default is missing. */
export function keyElement(shape: Extract<Shape, { kind: 'keyed' }>, item: unknown): string | undefined {
  const source = item as Record<string, unknown>;
  const { keys } = shape;
  if (keys.length === 1) {
    const key = keys[0]!;
    const value = own(source, key) ?? own(shape.defaults, key);
    return value === undefined ? undefined : `k:{${JSON.stringify(key)}:${stringifyExact(value)}}`;
  }
  const values: Record<string, unknown> = {};
  for (const key of keys) {
    const value = own(source, key) ?? own(shape.defaults, key);
    if (value !== undefined) values[key] = value;
  }
  return isEmptyRecord(values) ? undefined : `k:${stringifyExact(values)}`;
}

function isEmptyRecord(record: object): boolean {
  for (const _ in record) return false;
  return true;
}
