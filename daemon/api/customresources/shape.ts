import { type Held, type Shape, type ShapeField, shapeOfSchemaName } from '../../apimachinery/codec/value-shape.ts';
import type { JsonSchema } from './json-schema.ts';

const leaf: Shape = { kind: 'leaf' };
const deduced: Shape = { kind: 'deduced' };
const scalars: Readonly<Record<string, Held>> = {
  string: 'string',
  integer: 'numeric',
  number: 'numeric',
  boolean: 'boolean',
};

/** How server-side apply sees a value of a schema: by its list and map types. */
function shapeOfSchema(schema: JsonSchema | undefined): Shape {
  const shape = structureOf(schema);
  const takesNull = schema?.nullable === true || schema?.default !== undefined;
  return shape.kind === 'leaf' || takesNull ? shape : { ...shape, refusesNull: true };
}

function structureOf(schema: JsonSchema | undefined): Shape {
  if (schema === undefined || schema['x-kubernetes-int-or-string'] === true) return leaf;
  if (schema.type === 'array') return listShape(schema);
  if (schema.type !== 'object') {
    if (schema['x-kubernetes-preserve-unknown-fields'] === true) return deduced;
    const holds = schema.format === 'date-time' ? undefined : scalars[schema.type ?? ''];
    return holds === undefined ? leaf : { kind: 'leaf', holds };
  }
  if (schema['x-kubernetes-map-type'] === 'atomic') return leaf;
  if (schema['x-kubernetes-embedded-resource'] === true) return shapeOfResource(schema, true);
  if (schema.properties !== undefined) {
    const fields = Object.entries(schema.properties).map(([name, property]): [string, ShapeField] => [
      name,
      { element: `f:${name}`, shape: shapeOfSchema(property), always: undefined },
    ]);
    return { kind: 'struct', fields: new Map(fields) };
  }
  if (typeof schema.additionalProperties === 'object') {
    return { kind: 'map', value: shapeOfSchema(schema.additionalProperties) };
  }
  return deduced;
}

function listShape(schema: JsonSchema): Shape {
  const type = schema['x-kubernetes-list-type'];
  const keys = schema['x-kubernetes-list-map-keys'];
  if (type === 'set') return { kind: 'set' };
  if (type !== 'map' || keys === undefined) return { kind: 'leaf', holds: { list: shapeOfSchema(schema.items) } };
  const properties = schema.items?.properties ?? {};
  const defaults = Object.fromEntries(
    keys.flatMap((key) => (properties[key]?.default === undefined ? [] : [[key, properties[key].default]])),
  );
  return { kind: 'keyed', keys: [...keys].sort(), defaults, element: shapeOfSchema(schema.items) };
}

/** The shape of whole objects: their metadata is that of every resource. */
export function shapeOfResource(schema: JsonSchema, isEmbedded = false): Shape {
  const plain = shapeOfSchemaName('');
  const metadata = plain.kind === 'struct' ? plain.fields.get('metadata') : undefined;
  const fields = new Map<string, ShapeField>();
  for (const name of ['apiVersion', 'kind']) fields.set(name, { element: `f:${name}`, shape: leaf, always: undefined });
  for (const [name, property] of Object.entries(schema.properties ?? {})) {
    fields.set(name, { element: `f:${name}`, shape: shapeOfSchema(property), always: undefined });
  }
  if (metadata !== undefined) fields.set('metadata', isEmbedded ? { ...metadata, always: undefined } : metadata);
  return { kind: 'struct', fields };
}
