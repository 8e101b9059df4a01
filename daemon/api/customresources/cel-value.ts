import { Duration } from '@marcbachmann/cel-js/evaluator';
import { parseDuration } from '../../apimachinery/duration.ts';
import { toCel } from '../cel/environment.ts';
import { celMap } from '../cel/map-value.ts';
import { type Fractions, fractionError } from './fractions.ts';
import { isJsonObject, type JsonSchema, propertySchema } from './json-schema.ts';

const reserved: ReadonlySet<string> = new Set([
  'true',
  'false',
  'null',
  'in',
  'as',
  'break',
  'const',
  'continue',
  'else',
  'for',
  'function',
  'if',
  'import',
  'let',
  'loop',
  'package',
  'namespace',
  'return',
  'var',
  'void',
  'while',
]);

/**
 * A property's name as CEL spells it; undefined when CEL cannot. The evaluator here takes `namespace` as it is too, so
 * both spellings work.
 */
export function escapeCelName(name: string): string | undefined {
  if (reserved.has(name)) return `__${name}__`;
  const escaped = name
    .replaceAll('__', '__underscores__')
    .replaceAll('.', '__dot__')
    .replaceAll('-', '__dash__')
    .replaceAll('/', '__slash__');
  return /^[A-Za-z_][A-Za-z0-9_]*$/.test(escaped) ? escaped : undefined;
}

/** Text of a format that CEL has a type for. */
function textValue(value: string, format: string | undefined): unknown {
  if (format === 'date-time' || format === 'date') return new Date(value);
  if (format === 'byte') return Uint8Array.from(Buffer.from(value, 'base64'));
  const millis = format === 'duration' ? parseDuration(value) : undefined;
  return millis === undefined ? value : Duration.fromMilliseconds(millis);
}

/** A value as CEL sees it by its schema: integers are ints, numbers doubles, dates timestamps. */
export function celValue(
  value: unknown,
  schema: JsonSchema | undefined,
  isResource = false,
  fractions?: Fractions,
): unknown {
  if (schema === undefined || value === null || value === undefined) return toCel(value);
  if (schema['x-kubernetes-int-or-string'] === true) return toCel(value);
  if (typeof value === 'bigint') return schema.type === 'number' ? Number(value) : value;
  if (typeof value === 'number') return schema.type === 'number' ? value : toCel(value);
  if (typeof value === 'string') {
    return textValue(value, schema.format);
  }
  const unreadable = fractions?.get(value as object);
  if (Array.isArray(value)) {
    const list = value.map((item) => celValue(item, schema.items, false, fractions));
    for (const index of unreadable ?? []) refuse(list, index, schema.items);
    return list;
  }
  if (!isJsonObject(value)) return value;
  const map: Record<string, unknown> = {};
  const embedded = isResource || schema['x-kubernetes-embedded-resource'] === true;
  const isMap = typeof schema.additionalProperties === 'object';
  for (const name of Object.keys(value)) {
    const known = propertySchema(schema, name);
    if (known === undefined && embedded && (name === 'apiVersion' || name === 'kind')) map[name] = value[name];
    else if (embedded && name === 'metadata') map[name] = readableMetadata(value[name]);
    else if (known !== undefined) {
      const item = celValue(value[name], known, false, fractions);
      map[name] = item;
      const escaped = isMap ? undefined : escapeCelName(name);
      if (escaped !== undefined) map[escaped] = item;
    } else if (schema['x-kubernetes-preserve-unknown-fields'] === true) map[name] = toCel(value[name]);
  }
  // A `Map` has no place for what fails when it is read.
  if (Object.hasOwn(map, 'constructor')) return celMap(map);
  for (const name of unreadable ?? []) {
    const known = propertySchema(schema, name);
    refuse(map, name, known);
    const escaped = isMap ? undefined : escapeCelName(name);
    if (escaped !== undefined) refuse(map, escaped, known);
  }
  return map;
}

/** A rule that reads an integer written as a fraction fails there. */
function refuse(holder: object, key: string, schema: JsonSchema | undefined): void {
  const error = fractionError(schema);
  if (error === undefined) return;
  Object.defineProperty(holder, key, {
    enumerable: true,
    get() {
      throw error;
    },
  });
}

/** Of an object's metadata rules see the name alone. */
function readableMetadata(metadata: unknown): unknown {
  if (!isJsonObject(metadata)) return {};
  const { name, generateName } = metadata;
  return { ...(name === undefined ? {} : { name }), ...(generateName === undefined ? {} : { generateName }) };
}
