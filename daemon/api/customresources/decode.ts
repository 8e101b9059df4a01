import type { CustomSchema } from '../../apimachinery/codec/custom-schemas.ts';
import { DecodeError, decodeObject } from '../../apimachinery/codec/decode.ts';
import { stringifyExact } from '../../apimachinery/exact-json.ts';
import { isObject, type JsonObject } from '../../apimachinery/json-value.ts';
import { prune } from './coerce.ts';
import { takeFractions } from './fractions.ts';
import { fieldPath, type JsonSchema, propertySchema } from './json-schema.ts';

const objectMeta = 'io.k8s.apimachinery.pkg.apis.meta.v1.ObjectMeta';

/** Decoder of the objects of a schema: metadata by its own type, all else pruned. */
export function customDecoder(schema: JsonSchema): CustomSchema['decode'] {
  return (value, asSent = false) => {
    const seen = { keys: 0, hasWritten: false };
    const object = copyValue(value, seen) as Record<string, unknown>;
    if (seen.hasWritten) takeFractions(object);
    const unknownFields: string[] = [];
    const { metadata } = object;
    if (metadata === undefined || metadata === null) object['metadata'] = {};
    else {
      const decoded = decodeObject<object>(objectMeta, metadata, asSent);
      object['metadata'] = decoded.object;
      unknownFields.push(...decoded.unknownFields.map((field) => `metadata.${field}`));
    }
    prune(object, schema, true, '', unknownFields);
    unknownFields.sort();
    coerceEmbedded(object, schema, '', { unknown: unknownFields, asSent });
    return { object, unknownFields, keys: seen.keys };
  };
}

/** A copy that shares nothing with `value`; says how many keys it has, and whether numbers that hold their text. */
function copyValue(value: unknown, seen: { keys: number; hasWritten: boolean }): unknown {
  if (typeof value !== 'object' || value === null) {
    if (typeof value === 'symbol') seen.hasWritten = true;
    return value;
  }
  if (Array.isArray(value)) return value.map((item) => copyValue(item, seen));
  const copy: Record<string, unknown> = {};
  for (const key of Object.keys(value)) {
    seen.keys++;
    copy[key] = copyValue((value as Record<string, unknown>)[key], seen);
  }
  return copy;
}

interface Coercion {
  /** Collects the paths of unknown fields. */
  readonly unknown: string[];
  readonly asSent: boolean;
}

/** Metadata of embedded resources is typed too. */
function coerceEmbedded(value: unknown, schema: JsonSchema | undefined, path: string, coercion: Coercion): void {
  if (schema === undefined) return;
  if (Array.isArray(value)) {
    for (const [index, item] of value.entries()) coerceEmbedded(item, schema.items, `${path}[${index}]`, coercion);
    return;
  }
  if (!isObject(value)) return;
  if (schema['x-kubernetes-embedded-resource'] === true) {
    for (const name of ['apiVersion', 'kind']) {
      if (value[name] === undefined || typeof value[name] === 'string') continue;
      throw new DecodeError(
        `${fieldPath(path, name)}: Invalid value: ${stringifyExact(value[name])}: must be a string`,
      );
    }
    if (isObject(value['metadata']))
      value['metadata'] = decodeMetadata(value['metadata'], fieldPath(path, 'metadata'), coercion);
  }
  for (const name of Object.keys(value)) {
    coerceEmbedded(value[name], propertySchema(schema, name), fieldPath(path, name), coercion);
  }
}

function decodeMetadata(metadata: JsonObject, path: string, { unknown, asSent }: Coercion): object {
  try {
    const { object, unknownFields } = decodeObject<object>(objectMeta, metadata, asSent);
    unknown.push(...unknownFields.map((field) => `${path}.${field}`));
    return object;
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error;
    const sorted = Object.fromEntries(Object.entries(metadata).sort(([a], [b]) => (a < b ? -1 : 1)));
    throw new DecodeError(`${path}: Invalid value: ${JSON.stringify(sorted)}: ${error.message}`, error.converted);
  }
}
