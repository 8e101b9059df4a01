import { hash } from 'node:crypto';
import type { SubresourceFacts } from '../../apimachinery/codec/schema.ts';
import { copyJson, equalJson } from '../../apimachinery/json-value.ts';
import type {
  CustomResourceDefinition,
  CustomResourceDefinitionVersion,
} from '../../apimachinery/types/apiextensions-v1.ts';
import { version as balsaVersion } from '../../lib/version.ts';
import type { CustomGroupVersion } from '../openapi/openapi.ts';
import type { Flavour, Json } from '../openapi/schemas.ts';
import type { ServedKind } from '../openapi/served-kinds.ts';
import { customVerbs } from './custom-descriptor.ts';
import { type JsonSchema, schemaOf } from './json-schema.ts';

const metaPackage = 'io.k8s.apimachinery.pkg.apis.meta.v1.';
const conventions = 'https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md';
const apiVersionText = `APIVersion defines the versioned schema of this representation of an object. Servers should convert recognized schemas to the latest internal value, and may reject unrecognized values. More info: ${conventions}#resources`;
const kindText = `Kind is a string value representing the REST resource this object represents. Servers may infer this from the endpoint the client submits requests to. Cannot be updated. In CamelCase. More info: ${conventions}#types-kinds`;
const metadataText = `Standard object's metadata. More info: ${conventions}#metadata`;
const listMetadataText = `Standard list metadata. More info: ${conventions}#types-kinds`;

const refOf = (flavour: Flavour, name: string): string =>
  `${flavour === 'v2' ? '#/definitions/' : '#/components/schemas/'}${name}`;

/** `com.example.v1.Widget` of `example.com`, `v1`, `Widget`. */
function definitionName(group: string, version: string, kind: string): string {
  return [...group.split('.').reverse(), version, kind].join('.');
}

/** Keywords that OpenAPI 2.0 has no place for, or that its readers do not understand. */
const onlyInV3: ReadonlySet<string> = new Set(['allOf', 'anyOf', 'oneOf', 'not', 'nullable', 'default']);

/** A schema for OpenAPI 2.0: where it says what kubectl cannot read there, less is said rather than something wrong. */
function forV2(schema: JsonSchema): Json {
  const plain: Json = {};
  for (const [name, value] of Object.entries(schema)) if (!onlyInV3.has(name)) plain[name] = value;
  const { properties, items, additionalProperties: values } = schema;
  const isOpen = schema['x-kubernetes-preserve-unknown-fields'] === true;
  if (schema.nullable === true || isOpen) {
    delete plain['properties'];
    delete plain['items'];
    if (schema.nullable === true || schema.type === 'object' || schema.type === 'array') delete plain['type'];
  } else {
    if (properties !== undefined) {
      plain['properties'] = Object.fromEntries(Object.entries(properties).map(([name, one]) => [name, forV2(one)]));
    }
    if (items !== undefined) plain['items'] = forV2(items);
  }
  if (typeof values === 'object') plain['additionalProperties'] = forV2(values);
  // A nullable property is not listed as required, because OpenAPI v2 has no null.
  const required = schema.required?.filter((name) => properties?.[name]?.nullable !== true) ?? [];
  if (required.length === 0 || (typeof values === 'object' && values.nullable === true)) delete plain['required'];
  else plain['required'] = required;
  return plain;
}

const metadataOf = (flavour: Flavour): Json => {
  const reference = { $ref: refOf(flavour, `${metaPackage}ObjectMeta`) };
  return { ...(flavour === 'v2' ? reference : { allOf: [reference] }), description: metadataText };
};

/** Spells out what extensions imply, and takes away what upstream forgets, in place. */
function unfold(schema: Json, flavour: Flavour): void {
  const { properties, items, additionalProperties: values } = schema;
  for (const one of [...Object.values((properties ?? {}) as Json), items, values]) {
    if (typeof one === 'object' && one !== null) unfold(one as Json, flavour);
  }
  delete schema['example'];
  delete schema['externalDocs'];
  if (flavour === 'v3' && schema['x-kubernetes-int-or-string'] === true) {
    const anyOf = [{ type: 'integer' }, { type: 'string' }];
    if (schema['anyOf'] === undefined && !equalJson((schema['allOf'] as Json[] | undefined)?.[0], { anyOf }))
      schema['anyOf'] = anyOf;
  }
  if (schema['x-kubernetes-embedded-resource'] !== true) return;
  if (flavour === 'v2' && schema['x-kubernetes-preserve-unknown-fields'] === true) return;
  schema['properties'] = {
    ...(properties as Json | undefined),
    apiVersion: { description: apiVersionText, type: 'string' },
    kind: { description: kindText, type: 'string' },
    metadata: metadataOf(flavour),
  };
  schema['required'] = [...new Set([...((schema['required'] ?? []) as string[]), 'kind', 'apiVersion'])];
}

const fieldsExtension = 'x-kubernetes-selectable-fields';

/** Returns the fields that field selectors can use. */
const selectableFields = ({ selectableFields: fields = [] }: CustomResourceDefinitionVersion): Json =>
  fields.length === 0
    ? {}
    : { [fieldsExtension]: fields.map(({ jsonPath }) => ({ fieldPath: jsonPath.replace(/^\./, '') })) };

function resourceSchema(
  served: CustomResourceDefinitionVersion,
  flavour: Flavour,
  group: string,
  version: string,
  kind: string,
): Json {
  const schema = schemaOf(served);
  const extensions = { 'x-kubernetes-group-version-kind': [{ group, kind, version }], ...selectableFields(served) };
  // An OpenAPI 2.0 client refuses fields that a schema does not list, so a schema that keeps unknown fields lists none.
  if (flavour === 'v2' && schema['x-kubernetes-preserve-unknown-fields'] === true) {
    return { type: 'object', ...extensions };
  }
  const body = copyJson(flavour === 'v2' ? forV2(schema) : schema) as Json;
  unfold(body, flavour);
  const { apiVersion: _apiVersion, kind: _kind, metadata: _metadata, ...own } = (body['properties'] ?? {}) as Json;
  return {
    ...body,
    type: 'object',
    properties: {
      apiVersion: { description: apiVersionText, type: 'string' },
      kind: { description: kindText, type: 'string' },
      metadata: metadataOf(flavour),
      ...own,
    },
    ...extensions,
  };
}

function listSchema(
  { group, names }: CustomResourceDefinition['spec'],
  served: CustomResourceDefinitionVersion,
  flavour: Flavour,
): Json {
  const { kind, plural } = names;
  const listKind = names.listKind || `${kind}List`;
  const reference = { $ref: refOf(flavour, `${metaPackage}ListMeta`) };
  return {
    description: `${listKind} is a list of ${kind}`,
    type: 'object',
    required: ['items'],
    properties: {
      apiVersion: { description: apiVersionText, type: 'string' },
      items: {
        description: `List of ${plural}. More info: ${conventions}`,
        type: 'array',
        items: { $ref: refOf(flavour, definitionName(group, served.name, kind)) },
      },
      kind: { description: kindText, type: 'string' },
      metadata: { ...(flavour === 'v2' ? reference : { allOf: [reference] }), description: listMetadataText },
    },
    'x-kubernetes-group-version-kind': [{ group, kind: listKind, version: served.name }],
    ...selectableFields(served),
  };
}

const knownDigests = new WeakMap<object, string>();

function digestOf(spec: CustomResourceDefinition['spec']): string {
  return knownDigests.getOrInsertComputed(spec, () => hash('sha256', JSON.stringify([balsaVersion, spec])));
}

/**
 * Returns the paths and schemas that the custom resources of one group version add to the OpenAPI documents. Schemas
 * are built on demand and not kept.
 */
export function customOpenApi(
  crds: readonly Pick<CustomResourceDefinition, 'spec'>[],
  group: string,
  version: string,
): CustomGroupVersion {
  const kinds: ServedKind[] = [];
  const builders = new Map<string, (flavour: Flavour) => Json>();
  const digests: (() => string)[] = [];
  for (const { spec } of crds) {
    const served = spec.versions.find(({ name }) => name === version);
    if (served === undefined) continue;
    const { names, scope } = spec;
    const definition = definitionName(group, version, names.kind);
    const listSchemaName = definitionName(group, version, names.listKind || `${names.kind}List`);
    const subresource = (kind: SubresourceFacts['kind']): SubresourceFacts => ({
      kind,
      verbs: ['get', 'patch', 'update'],
    });
    kinds.push({
      group,
      version,
      resource: names.plural,
      kind: names.kind,
      namespaced: scope === 'Namespaced',
      verbs: customVerbs,
      sub: {
        ...(served.subresources?.status === undefined ? {} : { status: subresource([group, version, names.kind]) }),
        ...(served.subresources?.scale === undefined ? {} : { scale: subresource(['autoscaling', 'v1', 'Scale']) }),
      },
      definition,
      listSchemaName,
      isCustom: true,
    });
    digests.push(() => digestOf(spec));
    builders.set(definition, (flavour) => resourceSchema(served, flavour, group, version, names.kind));
    builders.set(listSchemaName, (flavour) => listSchema(spec, served, flavour));
  }
  return { kinds, schemas: builders, digests };
}
