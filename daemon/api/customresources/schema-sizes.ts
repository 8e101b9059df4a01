import type { SizeAt } from '../../apimachinery/cel/estimate.ts';
import { own } from '../../lib/own-keys.ts';
import { propertyNamed } from './cel-value.ts';
import type { JsonSchema } from './json-schema.ts';
import { resourceFields } from './rule-types.ts';

/** How large values of a schema can be, as upstream reckons when it estimates what rules about them cost. */

/** Bytes that a request may have: what a schema leaves open is as large as fits in. */
const requestBytes = 3 * 1024 * 1024;

/** The fewest bytes as JSON, and the most characters, of text in a format. */
const formats: Readonly<Record<string, readonly [least: number, most: number]>> = {
  'date-time': [21, 32],
  date: [12, 12],
  duration: [3, 32],
};

/** The fewest bytes that a value of a schema takes as JSON. */
function leastBytes(schema: JsonSchema | undefined): number {
  if (schema?.['x-kubernetes-int-or-string'] === true) return 1;
  switch (schema?.type) {
    case 'object': {
      const required = (schema.required ?? []).filter((name) => schema.properties?.[name]?.default === undefined);
      return required.reduce((sum, name) => sum + name.length + 4 + leastBytes(schema.properties?.[name]), 2);
    }
    case 'string':
      return own(formats, schema.format ?? '')?.[0] ?? 2;
    case 'boolean':
      return 4;
    default:
      return schema?.type === 'array' ? 2 : 1;
  }
}

/** How many elements, entries or bytes a value of a schema has at most; 0 for what is read in one step. */
function mostElements(schema: JsonSchema): number {
  const { type, items, additionalProperties, maxItems, maxProperties, maxLength } = schema;
  if (schema['x-kubernetes-int-or-string'] === true) return maxLength === undefined ? requestBytes - 2 : maxLength * 4;
  if (type === 'array') return maxItems ?? Math.floor((requestBytes - 2) / (leastBytes(items) + 1));
  if (type === 'object' && typeof additionalProperties === 'object') {
    // An entry has a key, too.
    return maxProperties ?? Math.floor((requestBytes - 2) / (leastBytes(additionalProperties) + 6));
  }
  if (type !== 'string') return 0;
  const format = own(formats, schema.format ?? '');
  if (format !== undefined) return format[1];
  // A character is up to four bytes.
  if (maxLength !== undefined) return schema.format === 'byte' ? maxLength : maxLength * 4;
  return (
    schema.enum?.reduce<number>((most, one) => Math.max(most, Buffer.byteLength(String(one))), 0) ?? requestBytes - 2
  );
}

/** Keys are as good as empty to upstream. */
const key: JsonSchema = { type: 'string', maxLength: 0 };

const longestName = 253;

function boundedMetadata(declared: JsonSchema | undefined): JsonSchema {
  const text = (name: string, most: number): JsonSchema => ({
    type: 'string',
    maxLength: Math.min(declared?.properties?.[name]?.maxLength ?? most, most),
  });
  return {
    type: 'object',
    properties: { name: text('name', longestName), generateName: text('generateName', longestName - 1) },
  };
}

function below(schema: JsonSchema, step: string, isResource: boolean): JsonSchema | undefined {
  const values = typeof schema.additionalProperties === 'object' ? schema.additionalProperties : undefined;
  if (step === '@items' || step === '@values') return schema.items ?? values;
  if (step === '@keys') return values && key;
  const name = propertyNamed(step);
  const declared = own(schema.properties, name);
  if (!isResource && schema['x-kubernetes-embedded-resource'] !== true) return declared;
  // A schema that declares all the standard fields that rules can see is taken as it is, without the bound on names.
  const { kind, apiVersion, metadata } = schema.properties ?? {};
  const isWhole = kind && apiVersion && metadata?.properties?.['name'] && metadata.properties['generateName'];
  if (isWhole) return declared;
  return name === 'metadata' ? boundedMetadata(declared) : (own(resourceFields, name) ?? declared);
}

/** How large the parts of a value of the schema can be. */
export function sizesWithin(root: JsonSchema, isResource: boolean): SizeAt {
  return (steps) => {
    let schema: JsonSchema | undefined = root;
    for (const step of steps) schema = schema && below(schema, step, isResource && schema === root);
    return schema && mostElements(schema);
  };
}

/** How often a value of the schema can be there when nothing around it has a limit. */
export const mostOccurrences = (schema: JsonSchema): number => Math.floor(requestBytes / (leastBytes(schema) + 1));
