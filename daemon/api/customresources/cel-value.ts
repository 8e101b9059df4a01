import { fail } from '../../apimachinery/cel/errors.ts';
import { JsonMap, toCel } from '../../apimachinery/cel/json-values.ts';
import { readDuration, readTimestamp } from '../../apimachinery/cel/library/times.ts';
import { reservedWords } from '../../apimachinery/cel/parser.ts';
import { CelMap, Duration, isList, Timestamp, UnorderedList, type Value } from '../../apimachinery/cel/values.ts';
import { stringifyExact } from '../../apimachinery/exact-json.ts';
import { isObject, type JsonObject } from '../../apimachinery/json-value.ts';
import { wordedDuration } from '../../apimachinery/string-formats.ts';
import { own } from '../../lib/own-keys.ts';
import { type Fractions, fractionError } from './fractions.ts';
import { type JsonSchema, propertySchema } from './json-schema.ts';

const escapes: Readonly<Record<string, string>> = { underscores: '__', dot: '.', dash: '-', slash: '/' };
const isReserved = (name: string): boolean => reservedWords.has(name) || ['true', 'false', 'null', 'in'].includes(name);

/** The property that a name in a rule stands for: `a__dash__b` for `a-b`, and `__if__` or `if` for `if`. */
export function propertyNamed(written: string): string {
  if (!written.includes('__')) return written;
  return written.replace(
    /__([^_]+)__/g,
    (whole, word: string) => own(escapes, word) ?? (whole === written && isReserved(word) ? word : whole),
  );
}

/** An object whose fields a schema names. */
class SchemaObject extends JsonMap {
  override field(name: string): Value | undefined {
    // A null property counts as absent.
    return this.get(propertyNamed(name)) ?? undefined;
  }
}

/** Text of a format that CEL has a type for. */
function textValue(text: string, format: string | undefined): Value {
  if (format === 'byte') return Buffer.from(text, 'base64');
  if (format === 'duration') {
    const nanos = readDuration(text)?.value ?? wordedDuration(text);
    return nanos === undefined
      ? fail(`Invalid duration ${text}: unable to parse ${text} as duration`)
      : new Duration(nanos);
  }
  if (format !== 'date-time' && format !== 'date') return text;
  return (
    readTimestamp(format === 'date' ? `${text}T00:00:00Z` : text.toUpperCase()) ??
    fail(`Invalid ${format} formatted string ${text}`)
  );
}

/** Returns a key that equal values share. */
function identityOf(value: Value | undefined): unknown {
  if (value instanceof Timestamp || value instanceof Duration) return value.value;
  if (value instanceof Uint8Array) return Buffer.from(value).toString('latin1');
  if (isList(value)) return stringifyExact(value.map(identityOf));
  if (!(value instanceof CelMap)) return Number.isInteger(value) ? BigInt(value as number) : value;
  return stringifyExact(
    value
      .keys()
      .toSorted()
      .map((key) => [identityOf(key), identityOf(value.get(key))]),
  );
}

function listValue(items: readonly unknown[], schema: JsonSchema, fractions: Fractions | undefined): Value {
  const error = fractions?.has(items) ? fractionError(schema.items) : undefined;
  if (error !== undefined) throw error;
  const list = items.map((item) => celValue(item, schema.items, fractions));
  const { 'x-kubernetes-list-type': type, 'x-kubernetes-list-map-keys': keys = [] } = schema;
  if (type === 'set') return UnorderedList.holding(list, identityOf);
  if (type !== 'map') return list;
  return UnorderedList.holding(list, (item) =>
    item instanceof CelMap ? identityOf(keys.map((key) => item.get(key) ?? null)) : item,
  );
}

function objectValue(object: JsonObject, schema: JsonSchema, fractions: Fractions | undefined): Value {
  const convert = (value: unknown, name: string): Value => {
    const known = propertySchema(schema, name);
    // A rule that reads an integer written as a fraction fails there.
    const error = fractions?.get(object)?.has(name) ? fractionError(known) : undefined;
    if (error !== undefined) throw error;
    return celValue(value, known, fractions);
  };
  return typeof schema.additionalProperties === 'object'
    ? new JsonMap(object, convert)
    : new SchemaObject(object, convert);
}

/** A value as CEL sees it by its schema: integers are ints, numbers doubles, dates timestamps. Throws a `CelRuntimeError`. */
export function celValue(value: unknown, schema: JsonSchema | undefined, fractions?: Fractions): Value {
  if (schema === undefined || schema['x-kubernetes-int-or-string'] === true) return toCel(value);
  if (typeof value === 'string') return textValue(value, schema.format);
  if (Array.isArray(value)) return listValue(value, schema, fractions);
  if (isObject(value)) return objectValue(value, schema, fractions);
  return schema.type === 'number' && (typeof value === 'number' || typeof value === 'bigint')
    ? Number(value)
    : toCel(value);
}
