import { own } from '../../lib/own-keys.ts';
import { type Errors, forbidden, invalid, notSupported, required } from '../validation/field-error.ts';
import { type JsonSchema, schemasBelow } from './json-schema.ts';

const types = ['array', 'boolean', 'integer', 'number', 'object', 'string'];
const listTypes = ['atomic', 'set', 'map'];
const mapTypes = ['atomic', 'granular'];

const unsupported = ['$ref', 'id', 'definitions', 'dependencies', 'patternProperties', 'additionalItems'] as const;

/** Returns whether there are none of the keywords that no structural schema can have. */
function checkKeywords(schema: JsonSchema, path: string, errors: Errors): boolean {
  const before = errors.length;
  for (const keyword of unsupported) {
    if (schema[keyword] !== undefined) forbidden(errors, `${path}.${keyword}`, `${keyword} is not supported`);
  }
  if (Array.isArray(schema.items)) forbidden(errors, `${path}.items`, 'items must be a schema object and not an array');
  if (schema['x-kubernetes-preserve-unknown-fields'] === false) {
    invalid(errors, `${path}.x-kubernetes-preserve-unknown-fields`, false, 'must be true or undefined');
  }
  return errors.length === before;
}

/**
 * Pushes what is wrong with the keywords, the types and the extensions (`x-kubernetes-...`) of a schema and all below it. Returns whether
 * it can be asked if the schema is structural.
 */
export function checkSchema(schema: JsonSchema, path: string, errors: Errors): boolean {
  const { type, additionalProperties, properties = {} } = schema;
  const isReadable = checkKeywords(schema, path, errors);
  if (schema.uniqueItems === true) {
    forbidden(
      errors,
      `${path}.uniqueItems`,
      'uniqueItems cannot be set to true since the runtime complexity becomes quadratic',
    );
  }
  if (Object.keys(properties).length > 0 && additionalProperties !== undefined && additionalProperties !== true) {
    forbidden(errors, `${path}.additionalProperties`, 'additionalProperties and properties are mutual exclusive');
  }
  if (type === 'null') {
    forbidden(errors, `${path}.type`, 'type cannot be set to null, use nullable as an alternative');
  }
  if (type && !types.includes(type)) notSupported(errors, `${path}.type`, type, types);
  checkMapType(schema, path, errors);
  checkListType(schema, path, errors);
  const combined = (['allOf', 'anyOf', 'oneOf'] as const).flatMap((name) =>
    (schema[name] ?? []).map((one, index) => [`${name}[${index}]`, one] as const),
  );
  const below = [
    ...schemasBelow(schema),
    ...combined,
    ...(schema.not === undefined ? [] : [['not', schema.not] as const]),
  ];
  return below.map(([step, one]) => checkSchema(one, `${path}.${step}`, errors)).every(Boolean) && isReadable;
}

function mustBe(wanted: string, keyword: string, type: string | undefined, path: string, errors: Errors): void {
  if (type === wanted) return;
  const why = `must be ${wanted} if ${keyword} is specified`;
  if (!type) required(errors, `${path}.type`, why);
  else invalid(errors, `${path}.type`, type, why);
}

function checkMapType(schema: JsonSchema, path: string, errors: Errors): void {
  const keyword = 'x-kubernetes-map-type';
  const type = schema[keyword];
  if (type === undefined) return;
  mustBe('object', keyword, schema.type, path, errors);
  if (!mapTypes.includes(type)) notSupported(errors, `${path}.${keyword}`, type, mapTypes);
}

function checkListType(schema: JsonSchema, path: string, errors: Errors): void {
  const keyword = 'x-kubernetes-list-type';
  const type = schema[keyword];
  const keys = schema['x-kubernetes-list-map-keys'] ?? [];
  if (keys.length > 0 && type !== 'map') {
    const why = 'must be map if x-kubernetes-list-map-keys is non-empty';
    if (type === undefined) required(errors, `${path}.${keyword}`, why);
    else invalid(errors, `${path}.${keyword}`, type, why);
  }
  if (type === undefined) return;
  mustBe('array', keyword, schema.type, path, errors);
  if (!listTypes.includes(type)) notSupported(errors, `${path}.${keyword}`, type, listTypes);
  const { items } = schema;
  if (items === undefined || Array.isArray(items) || type === 'atomic') return;
  if (items.nullable === true) {
    forbidden(errors, `${path}.items.nullable`, `cannot be nullable when x-kubernetes-list-type is ${type}`);
  }
  if (type === 'set') checkSetItems(items, `${path}.items`, errors);
  else if (type === 'map') checkMapKeys(items, keys, path, errors);
}

/** Elements that are compared as a whole are written as a whole. */
function checkSetItems(items: JsonSchema, path: string, errors: Errors): void {
  const why = 'must be atomic as item of a list with x-kubernetes-list-type=set';
  const listType = items['x-kubernetes-list-type'];
  if (items.type === 'array' && listType !== undefined && listType !== 'atomic') {
    invalid(errors, `${path}.x-kubernetes-list-type`, listType, why);
  }
  if (items.type === 'object' && items['x-kubernetes-map-type'] !== 'atomic') {
    invalid(errors, `${path}.x-kubernetes-map-type`, items['x-kubernetes-map-type'] ?? null, why);
  }
}

function checkMapKeys(items: JsonSchema, keys: readonly string[], path: string, errors: Errors): void {
  const at = `${path}.x-kubernetes-list-map-keys`;
  if (keys.length === 0) required(errors, at, 'must not be empty if x-kubernetes-list-type is map');
  if (items.type !== 'object') {
    const why = "must be object if parent array's x-kubernetes-list-type is map";
    invalid(errors, `${path}.items.type`, items.type ?? '', why);
    return;
  }
  if (new Set(keys).size < keys.length) invalid(errors, at, keys, 'must not contain duplicate entries');
  for (const key of keys) {
    const property = own(items.properties, key);
    const keyAt = `${path}.items.properties[${key}]`;
    if (property === undefined) {
      invalid(errors, at, keys, 'entries must all be names of item properties');
      continue;
    }
    if (property.type === 'array' || property.type === 'object') {
      const why = "must be a scalar type if parent array's x-kubernetes-list-type is map";
      invalid(errors, `${keyAt}.type`, property.type, why);
    }
    const about = 'this property is in x-kubernetes-list-map-keys, so it';
    if (items.required?.includes(key) !== true && property.default === undefined) {
      required(errors, `${keyAt}.default`, `${about} must have a default or be a required property`);
    }
    if (property.nullable === true) forbidden(errors, `${keyAt}.nullable`, `${about} cannot be nullable`);
  }
}
