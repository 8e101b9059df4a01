import type { KubernetesObject, Resource } from '../resource.ts';
import type {
  CustomResourceDefinition,
  CustomResourceDefinitionSpec,
  CustomResourceDefinitionVersion,
  JSONSchemaProps,
} from '../types/apiextensions-v1.ts';

type CustomObject = KubernetesObject & { spec?: { replicas?: number } };

/** A namespaced resource of `example.com/v1`. */
export const customKind = (kind: string, subresources: readonly 'scale'[] = []): Resource<CustomObject> => ({
  group: 'example.com',
  version: 'v1',
  resource: `${kind.toLowerCase()}s`,
  kind,
  namespaced: true,
  verbs: ['create', 'delete', 'deletecollection', 'get', 'list', 'patch', 'update', 'watch'],
  subresources,
  definition: '',
});

const anyFields = { type: 'object', 'x-kubernetes-preserve-unknown-fields': true };

/** A served version of a CRD. Only `v1` is stored, unless `fields` say otherwise. */
export const crdVersion = (
  name: string,
  openAPIV3Schema: JSONSchemaProps = anyFields,
  fields: Partial<CustomResourceDefinitionVersion> = {},
): CustomResourceDefinitionVersion => ({
  name,
  served: true,
  storage: name === 'v1',
  schema: { openAPIV3Schema },
  ...fields,
});

/** The CRD of a namespaced kind of `example.com/v1` that takes any field, unless `fields` say otherwise. */
export function customDefinition(
  kind: string,
  fields: Partial<CustomResourceDefinitionSpec> = {},
): CustomResourceDefinition {
  const names = { plural: `${kind.toLowerCase()}s`, kind };
  const spec = { group: 'example.com', scope: 'Namespaced', names, versions: [crdVersion('v1')], ...fields };
  return { metadata: { name: `${spec.names.plural}.${spec.group}` }, spec };
}

export function crdOf({ group, version, resource, kind, subresources }: Resource): CustomResourceDefinition {
  const scale = { specReplicasPath: '.spec.replicas', statusReplicasPath: '.status.replicas' };
  const fields = { storage: true, subresources: subresources.includes('scale') ? { scale } : {} };
  const versions = [crdVersion(version, anyFields, fields)];
  return customDefinition(kind, { group, names: { plural: resource, kind }, versions });
}
