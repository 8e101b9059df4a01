import { type CelType, dyn, objectType, typeNamed } from '../../../apimachinery/cel/types.ts';
import { apiFacts, type FieldType, schemaNameOfKind } from '../../../apimachinery/codec/schema.ts';
import type { CustomResourceDefinition } from '../../../apimachinery/types/apiextensions-v1.ts';
import type { JsonSchema } from '../../customresources/json-schema.ts';
import { ruleType } from '../../customresources/rule-types.ts';

const string = typeNamed('string');

const scalars: Readonly<Record<string, CelType>> = {
  boolean: typeNamed('bool'),
  double: typeNamed('double'),
  int32: typeNamed('int'),
  int64: typeNamed('int'),
  string,
  'date-time': typeNamed('timestamp'),
};

const isList = (type: Exclude<FieldType, string>): type is readonly [FieldType] => Array.isArray(type);

function typeOf(type: FieldType): CelType {
  if (typeof type === 'string') return type.startsWith('@') ? typeOfSchemaName(type.slice(1)) : (scalars[type] ?? dyn);
  if (isList(type)) return typeNamed('list', typeOf(type[0]));
  return typeNamed('map', string, typeOf(type.map));
}

/** The CEL type of one of the API's own schemas; `dyn` for what has none here, as custom resources. */
export function typeOfSchemaName(definition: string): CelType {
  const { fields, t } = apiFacts.definitions[definition] ?? {};
  // Times are text in the objects that policies see.
  if (fields === undefined) return t === 'string' || t === 'date-time' ? string : dyn;
  return {
    name: definition,
    of: [],
    field(name) {
      const field = Object.hasOwn(fields, name) ? fields[name] : undefined;
      return field === undefined ? undefined : typeOf(field.t);
    },
  };
}

const kind = (name: string, last: string): CelType =>
  objectType(`kubernetes.${name}`, { group: 'string', version: 'string', [last]: 'string' });

/** `request` of policies and match conditions. */
export const requestType: CelType = objectType('kubernetes.AdmissionRequest', {
  kind: kind('GroupVersionKind', 'kind'),
  resource: kind('GroupVersionResource', 'resource'),
  subResource: 'string',
  requestKind: kind('GroupVersionKind', 'kind'),
  requestResource: kind('GroupVersionResource', 'resource'),
  requestSubResource: 'string',
  name: 'string',
  namespace: 'string',
  operation: 'string',
  userInfo: objectType('kubernetes.UserInfo', {
    username: 'string',
    uid: 'string',
    groups: 'list(string)',
    extra: 'map(string, list(string))',
  }),
  dryRun: 'bool',
  options: 'dyn',
});

/** `namespaceObject`: what of a namespace policies may look at. */
export const namespaceType: CelType = objectType('kubernetes.Namespace', {
  metadata: objectType('kubernetes.NamespaceMetadata', {
    ...{ name: 'string', generateName: 'string', namespace: 'string', UID: 'string', resourceVersion: 'string' },
    ...{ labels: 'map(string, string)', annotations: 'map(string, string)', finalizers: 'list(string)' },
    ...{ creationTimestamp: 'timestamp', deletionTimestamp: 'timestamp' },
    ...{ deletionGracePeriodSeconds: 'int', generation: 'int' },
  }),
  spec: objectType('kubernetes.NamespaceSpec', { finalizers: 'list(string)' }),
  status: objectType('kubernetes.NamespaceStatus', {
    phase: 'string',
    conditions: typeNamed(
      'list',
      objectType('kubernetes.NamespaceCondition', {
        ...{ status: 'string', type: 'string', message: 'string', reason: 'string' },
        lastTransitionTime: 'timestamp',
      }),
    ),
  }),
});

export type CrdLookup = (name: string) => CustomResourceDefinition | undefined;

/** The kind and the CEL type of a built-in or custom resource's objects. */
export function typeOfResource(
  group: string,
  version: string,
  resource: string,
  crdNamed: CrdLookup,
): { kind: string; object: CelType } | undefined {
  const kind = apiFacts.resources[`${group}/${version}/${resource}`]?.kind;
  if (kind !== undefined) return { kind, object: typeOfSchemaName(schemaNameOfKind(group, version, kind) ?? '') };
  const spec = crdNamed(`${resource}.${group}`)?.spec;
  const schema = spec?.versions.find(({ name }) => name === version)?.schema?.openAPIV3Schema;
  const type = schema && ruleType(schema as JsonSchema, resource, true);
  if (spec === undefined || type === undefined) return undefined;
  // A policy sees all of the metadata, which a CRD's own rules do not.
  const metadata = typeOfSchemaName('io.k8s.apimachinery.pkg.apis.meta.v1.ObjectMeta');
  const object: CelType = { ...type, field: (name) => (name === 'metadata' ? metadata : type.field?.(name)) };
  return { kind: spec.names.kind, object };
}
