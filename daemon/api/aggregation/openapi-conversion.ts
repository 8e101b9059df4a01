import { isObject, type JsonObject } from '../../apimachinery/json-value.ts';

/** The fields of an OpenAPI v2 parameter that v3 keeps in the parameter's schema. */
const schemaFields: ReadonlySet<string> = new Set([
  'type',
  'format',
  'items',
  'enum',
  'default',
  'minimum',
  'maximum',
  'pattern',
  'uniqueItems',
]);
const anyType = ['*/*'];

/** References to definitions as v3 has them; all else as it is. */
function withReferences(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(withReferences);
  if (!isObject(value)) return value;
  return Object.fromEntries(
    Object.entries(value).map(([name, item]) => [
      name,
      name === '$ref' && typeof item === 'string'
        ? item.replace('#/definitions/', '#/components/schemas/')
        : withReferences(item),
    ]),
  );
}

const objectsIn = (value: unknown): JsonObject[] => (Array.isArray(value) ? value.filter(isObject) : []);
const typesIn = (value: unknown): unknown[] => (Array.isArray(value) && value.length > 0 ? value : anyType);

const contentOf = (types: unknown, schema: unknown): JsonObject =>
  Object.fromEntries(typesIn(types).map((type) => [String(type), { schema }]));

function parameterOf(parameter: JsonObject): JsonObject {
  const entries = Object.entries(parameter);
  return {
    ...Object.fromEntries(entries.filter(([name]) => !schemaFields.has(name) && name !== 'collectionFormat')),
    schema: Object.fromEntries(entries.filter(([name]) => schemaFields.has(name))),
  };
}

function operationOf(operation: JsonObject): JsonObject {
  const { consumes, produces, schemes: _schemes, parameters, responses, ...rest } = operation;
  const given = objectsIn(parameters);
  const body = given.find((parameter) => parameter['in'] === 'body');
  const others = given.filter((parameter) => parameter !== body).map(parameterOf);
  const answers = Object.entries(isObject(responses) ? responses : {}).map(([code, response]) => {
    const { schema, ...about } = isObject(response) ? response : {};
    return [code, schema === undefined ? about : { ...about, content: contentOf(produces, schema) }];
  });
  return {
    ...rest,
    ...(others.length === 0 ? {} : { parameters: others }),
    ...(body === undefined
      ? {}
      : {
          requestBody: {
            content: contentOf(consumes, body['schema']),
            ...(body['required'] === true ? { required: true } : {}),
          },
        }),
    responses: Object.fromEntries(answers),
  };
}

/** Converts an OpenAPI v2 document to v3, so that v3 clients can use servers that know only v2. */
export function toOpenApiV3(paths: JsonObject, definitions: JsonObject): JsonObject {
  const items = Object.entries(paths).map(([path, item]) => {
    const operations = Object.entries(isObject(item) ? item : {}).map(([name, value]) => {
      if (name === 'parameters') return [name, objectsIn(value).map(parameterOf)];
      return [name, isObject(value) ? operationOf(value) : value];
    });
    return [path, Object.fromEntries(operations)];
  });
  return withReferences({
    openapi: '3.0.0',
    info: { title: 'Kubernetes', version: 'unversioned' },
    paths: Object.fromEntries(items),
    components: { schemas: definitions },
  }) as JsonObject;
}
