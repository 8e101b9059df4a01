import type { CustomResourceDefinitionVersion, JSONSchemaProps } from '../../apimachinery/types/apiextensions-v1.ts';

/** A node of a structural schema: `JSONSchemaProps` with its unions resolved. */
export interface JsonSchema
  extends Omit<
    JSONSchemaProps,
    'items' | 'additionalProperties' | 'properties' | 'allOf' | 'anyOf' | 'oneOf' | 'not' | 'default'
  > {
  readonly items?: JsonSchema;
  readonly additionalProperties?: JsonSchema | boolean;
  readonly properties?: Readonly<Record<string, JsonSchema>>;
  readonly allOf?: readonly JsonSchema[];
  readonly anyOf?: readonly JsonSchema[];
  readonly oneOf?: readonly JsonSchema[];
  readonly not?: JsonSchema;
  readonly default?: unknown;
}

const anything: JsonSchema = { type: 'object', 'x-kubernetes-preserve-unknown-fields': true };

/** The schema of a version's objects; `spec.preserveUnknownFields` and a missing schema keep everything. */
export function schemaOf(version: CustomResourceDefinitionVersion): JsonSchema {
  return (version.schema?.openAPIV3Schema as JsonSchema | undefined) ?? anything;
}

/** The schema of the value under `name` of an object; undefined when the schema says nothing of it. */
export function propertySchema(schema: JsonSchema | undefined, name: string): JsonSchema | undefined {
  const own = schema?.properties;
  if (own !== undefined && Object.hasOwn(own, name)) return own[name];
  const additional = schema?.additionalProperties;
  return typeof additional === 'object' ? additional : undefined;
}

/** The schemas of the parts of a value, each with the step to it as messages write that: `items`, `properties[name]`. */
export function schemasBelow({
  items,
  additionalProperties,
  properties = {},
}: JsonSchema): (readonly [string, JsonSchema])[] {
  return [
    ...(items === undefined || Array.isArray(items) ? [] : [['items', items] as const]),
    ...(typeof additionalProperties === 'object' ? [['additionalProperties', additionalProperties] as const] : []),
    ...Object.entries(properties).map(([name, property]) => [`properties[${name}]`, property] as const),
  ];
}

/** `spec.foo`, `spec.map[key.with.dots]`: a field below a path, as Kubernetes writes paths. */
export function fieldPath(path: string, name: string): string {
  return path === '' ? name : `${path}.${name}`;
}

/** One step of a path into a schema. `isKey`: it names an entry of a map. */
export interface SchemaStep {
  readonly name: string;
  readonly isKey: boolean;
  readonly schema: JsonSchema;
}

/** The steps of `.spec.name` or `['with.dots']`; undefined when the path is none, or leaves the schema. */
export function stepsAlong(schema: JsonSchema, path: string): SchemaStep[] | undefined {
  const steps: SchemaStep[] = [];
  for (let here = schema, rest = path; rest !== ''; here = steps.at(-1)!.schema) {
    const step = /^(?:\.([^.[\]]+)|\['((?:[^'\\]|\\.)*)'\])/.exec(rest);
    if (step === null) return undefined;
    const name = step[1] ?? step[2]!.replace(/\\(.)/g, '$1');
    const next = propertySchema(here, name);
    if (next === undefined) return undefined;
    steps.push({ name, isKey: here.properties === undefined, schema: next });
    rest = rest.slice(step[0].length);
  }
  return steps;
}
