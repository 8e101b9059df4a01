import { matchesGoPattern, patternProblem } from '../../apimachinery/cel/go-pattern.ts';
import { stringifyExact } from '../../apimachinery/exact-json.ts';
import { goFloat } from '../../apimachinery/go-value.ts';
import { equalJson, isObject, type JsonObject } from '../../apimachinery/json-value.ts';
import { matchesFormat } from '../../apimachinery/string-formats.ts';
import { own } from '../../lib/own-keys.ts';
import { type Errors, notSupported, tooFew, tooMany, tooShort } from '../validation/field-error.ts';
import type { Correlation } from './correlation.ts';
import { fieldPath, type JsonSchema, propertySchema } from './json-schema.ts';

/**
 * Values against a schema, in the words of the OpenAPI validator that Kubernetes uses: `spec.replicas in body should be
 * greater than or equal to 1`.
 */

type Before = Correlation | undefined;

/** Below this a path names the thing itself; at the root there is nothing to name. */
const inBody = (path: string): string => (path === '' ? 'in body' : `${path} in body`);

const isInteger = (value: number, bits: number): boolean =>
  Number.isInteger(value) && value >= -(2 ** (bits - 1)) && value < 2 ** (bits - 1);

function goType(value: unknown): string {
  if (value === null) return 'null';
  if (Array.isArray(value)) return 'array';
  if (typeof value === 'bigint') return 'integer';
  if (typeof value === 'number') return isInteger(value, 64) ? 'integer' : 'number';
  return typeof value === 'boolean' ? 'boolean' : typeof value;
}

function fail(errors: Errors, path: string, value: unknown, why: string): void {
  const shown =
    value === null
      ? '"null"'
      : typeof value === 'number' && !Number.isInteger(value)
        ? goFloat(value)
        : stringifyExact(value);
  errors.push({ type: 'FieldValueInvalid', field: rooted(path), detail: `Invalid value: ${shown}: ${why}` });
}

const rooted = (path: string): string => (path === '' ? '<nil>' : path);

/** Combinations have no field of their own in upstream's answers. */
function failWhole(errors: Errors, why: string): void {
  errors.push({ type: 'FieldValueInvalid', field: '<nil>', detail: `Invalid value: "": ${why}` });
}

function typeInvalid(errors: Errors, path: string, shown: string, expected: string): void {
  const value = JSON.stringify(shown);
  const detail = `Invalid value: ${value}: ${inBody(path)} must be of type ${expected}: ${value}`;
  errors.push({ type: 'FieldValueTypeInvalid', field: rooted(path), detail });
}

function hasType(value: unknown, type: string): boolean {
  const actual = goType(value);
  return actual === type || (type === 'number' && actual === 'integer');
}

/** False when the value is of another type than the schema's: nothing more can be said of it then. */
function checkType(value: unknown, schema: JsonSchema, path: string, errors: Errors): boolean {
  if (value === null && schema.nullable === true) return false;
  if (schema['x-kubernetes-int-or-string'] === true) {
    const actual = goType(value);
    if (actual === 'integer' || actual === 'string') return true;
    typeInvalid(errors, path, actual, 'integer,string');
    return false;
  }
  if (schema.type === undefined || schema.type === '') return value !== null;
  if (hasType(value, schema.type)) return true;
  typeInvalid(errors, path, goType(value), schema.type);
  return false;
}

function checkNumber(value: number, schema: JsonSchema, path: string, errors: Errors): void {
  const { minimum, maximum, multipleOf } = schema;
  const shown = (limit: number) =>
    Number.isInteger(value) && Number.isInteger(limit) ? String(limit) : goFloat(limit);
  if (maximum !== undefined) {
    const strict = schema.exclusiveMaximum === true;
    if (strict ? value >= maximum : value > maximum) {
      fail(errors, path, value, `${inBody(path)} should be less than ${strict ? '' : 'or equal to '}${shown(maximum)}`);
    }
  }
  if (minimum !== undefined) {
    const strict = schema.exclusiveMinimum === true;
    if (strict ? value <= minimum : value < minimum) {
      fail(
        errors,
        path,
        value,
        `${inBody(path)} should be greater than ${strict ? '' : 'or equal to '}${shown(minimum)}`,
      );
    }
  }
  if (multipleOf !== undefined && !isMultiple(value, multipleOf)) {
    fail(errors, path, value, `${inBody(path)} should be a multiple of ${shown(multipleOf)}`);
  }
}

/** 0.3 is three times 0.1, though not in binary fractions. */
function isMultiple(value: number, factor: number): boolean {
  if (Number.isInteger(value) && Number.isInteger(factor)) return value % factor === 0;
  const count = value / factor;
  return Math.abs(count - Math.round(count)) <= Math.abs(count) * 1e-9;
}

/** Whole numbers have a size, too. */
function checkInteger(value: number | bigint, { format }: JsonSchema, path: string, errors: Errors): void {
  const isShort = format === 'int32';
  if (typeof value === 'bigint' ? !isShort : isInteger(value, isShort ? 32 : 64)) return;
  const kind = format === 'int32' || format === 'int64' ? `with format ${format}` : '(default format)';
  failWhole(errors, `Checked value must be of type integer ${kind} in ${path}`);
}

function checkString(value: string, schema: JsonSchema, path: string, errors: Errors): void {
  const { maxLength, minLength, pattern, format } = schema;
  const length = [...value].length;
  // Only the first failure of these string checks is reported.
  if (maxLength !== undefined && length > maxLength) {
    const detail = `Too long: may not be more than ${maxLength} ${maxLength === 1 ? 'byte' : 'bytes'}`;
    errors.push({ type: 'FieldValueTooLong', field: rooted(path), detail });
  } else if (minLength !== undefined && length < minLength) {
    tooShort(errors, rooted(path), minLength);
  } else if (pattern !== undefined) {
    const problem = patternProblem(pattern);
    if (problem !== undefined) {
      fail(errors, path, value, `${inBody(path)} should match '${pattern}, but pattern is invalid: ${problem}'`);
    } else if (!matchesGoPattern(pattern, value)) {
      fail(errors, path, value, `${inBody(path)} should match '${pattern}'`);
    }
  }
  if (format !== undefined && !matchesFormat(format, value)) typeInvalid(errors, path, value, format);
}

function checkArray(value: readonly unknown[], schema: JsonSchema, path: string, errors: Errors, before: Before): void {
  const { minItems, maxItems, items } = schema;
  if (items !== undefined) {
    for (const [index, item] of value.entries())
      validateValue(item, items, `${path}[${index}]`, errors, before?.item(item, schema));
  }
  if (minItems !== undefined && value.length < minItems) tooFew(errors, rooted(path), value.length, minItems);
  if (maxItems !== undefined && value.length > maxItems) tooMany(errors, rooted(path), value.length, maxItems);
}

function checkObject(value: JsonObject, schema: JsonSchema, path: string, errors: Errors, before: Before): void {
  const names = Object.keys(value);
  const { minProperties, maxProperties } = schema;
  if (minProperties !== undefined && names.length < minProperties) {
    tooFew(errors, rooted(path), names.length, minProperties);
  }
  if (maxProperties !== undefined && names.length > maxProperties) {
    tooMany(errors, rooted(path), names.length, maxProperties);
  }
  for (const name of schema.required ?? []) {
    if (own(value, name) === undefined) {
      errors.push({ type: 'FieldValueRequired', field: fieldPath(path, name), detail: 'Required value' });
    }
  }
  for (const name of names) {
    const known = propertySchema(schema, name);
    if (known !== undefined)
      validateValue(value[name], known, fieldPath(path, name), errors, before?.field(name, value[name]));
    else if (schema.additionalProperties === false) {
      fail(errors, path, name, `${fieldPath(path, name)} in body is a forbidden property`);
    }
  }
}

function errorsOf(value: unknown, schema: JsonSchema, path: string): Errors {
  const errors: Errors = [];
  // Types are declared outside of combinations: what is inside of them only adds to it.
  validateValue(value, schema, path, errors);
  return errors;
}

function checkCombinations(value: unknown, schema: JsonSchema, path: string, errors: Errors): void {
  const quoted = JSON.stringify(path);
  const { allOf = [], anyOf, oneOf, not } = schema;
  if (anyOf !== undefined && anyOf.length > 0) {
    const results = anyOf.map((one) => errorsOf(value, one, path));
    if (results.every((result) => result.length > 0)) {
      failWhole(errors, `${quoted} must validate at least one schema (anyOf)`);
      errors.push(...fewest(results));
    }
  }
  if (oneOf !== undefined && oneOf.length > 0) {
    const results = oneOf.map((one) => errorsOf(value, one, path));
    const valid = results.filter((result) => result.length === 0).length;
    if (valid !== 1) {
      const found = valid === 0 ? 'Found none valid' : `Found ${valid} valid alternatives`;
      failWhole(errors, `${quoted} must validate one and only one schema (oneOf). ${found}`);
      if (valid === 0) errors.push(...fewest(results));
    }
  }
  const failures = allOf.map((one) => errorsOf(value, one, path)).filter((result) => result.length > 0);
  if (failures.length > 0) {
    errors.push(...failures.flat());
    const none = failures.length === allOf.length ? '. None validated' : '';
    failWhole(errors, `${quoted} must validate all the schemas (allOf)${none}`);
  }
  if (not !== undefined && errorsOf(value, not, path).length === 0) {
    failWhole(errors, `${quoted} must not validate the schema (not)`);
  }
}

function fewest(results: readonly Errors[]): Errors {
  return results.reduce((best, result) => (result.length < best.length ? result : best));
}

function checkChoices(value: unknown, { enum: choices = [] }: JsonSchema, path: string, errors: Errors): void {
  if (choices.length === 0 || choices.some((choice) => equalJson(choice, value))) return;
  const texts = choices.map((choice) => (typeof choice === 'string' ? choice : JSON.stringify(choice)));
  notSupported(errors, rooted(path), value, texts);
}

/** Pushes what is wrong with `value`; `path` is empty for the object itself. `before`: of an update, in which what stays as it was may be wrong. */
export function validateValue(value: unknown, schema: JsonSchema, path: string, errors: Errors, before?: Before): void {
  const count = errors.length;
  checkValue(value, schema, path, errors, before);
  if (errors.length > count && before?.isUnchanged) errors.length = count;
}

function checkValue(value: unknown, schema: JsonSchema, path: string, errors: Errors, before: Before): void {
  const hasRightType = checkType(value, schema, path, errors);
  const number = typeof value === 'bigint' ? Number(value) : value;
  if ((typeof value === 'number' || typeof value === 'bigint') && schema.type === 'integer') {
    checkInteger(value, schema, path, errors);
  }
  if (value !== null || schema.nullable !== true) checkChoices(value, schema, path, errors);
  if (!hasRightType) return;
  if (typeof number === 'number') checkNumber(number, schema, path, errors);
  else if (typeof value === 'string') checkString(value, schema, path, errors);
  else if (Array.isArray(value)) checkArray(value, schema, path, errors, before);
  else if (isObject(value)) checkObject(value, schema, path, errors, before);
  checkCombinations(value, schema, path, errors);
}

/** Elements of a `set` may not repeat, nor may the keys of a `map`. */
export function validateListTypes(value: unknown, schema: JsonSchema | undefined, path: string, errors: Errors): void {
  if (schema === undefined) return;
  if (Array.isArray(value)) {
    const type = schema['x-kubernetes-list-type'];
    const keys = schema['x-kubernetes-list-map-keys'] ?? [];
    const odd = type === 'map' ? value.findIndex((item) => item !== null && !isObject(item)) : -1;
    if (odd !== -1) {
      fail(errors, `${path}[${odd}]`, value[odd], 'must be an object for an array of list-type map');
      return;
    }
    const seen = new Map<string, number>();
    for (const [index, item] of value.entries()) {
      validateListTypes(item, schema.items, `${path}[${index}]`, errors);
      if (type !== 'set' && type !== 'map') continue;
      const key = type === 'set' || !isObject(item) ? item : keysOf(item, keys, schema.items);
      const text = stringifyExact(key);
      const times = seen.get(text) ?? 0;
      // A value is told once, however often it is there.
      if (times === 1) {
        errors.push({ type: 'FieldValueDuplicate', field: `${path}[${index}]`, detail: `Duplicate value: ${text}` });
      }
      seen.set(text, times + 1);
    }
    return;
  }
  if (!isObject(value)) return;
  for (const name of Object.keys(value)) {
    validateListTypes(value[name], propertySchema(schema, name), fieldPath(path, name), errors);
  }
}

function keysOf(item: JsonObject, keys: readonly string[], items: JsonSchema | undefined): JsonObject {
  return Object.fromEntries(keys.map((key) => [key, own(item, key) ?? items?.properties?.[key]?.default]));
}
