// `balsa/sdk`: the interfaces of plugins, and the client.
export { ApiError, isApiError } from '../daemon/apimachinery/api-error.ts';
export type { Identity } from '../daemon/apimachinery/identity.ts';
export { keyOf, splitKey } from '../daemon/apimachinery/object-key.ts';
export type { KubernetesObject, ObjectList, Resource } from '../daemon/apimachinery/resource.ts';
export type { CustomResourceDefinition, JSONSchemaProps } from '../daemon/apimachinery/types/apiextensions-v1.ts';
export type * from '../daemon/apimachinery/types/apps-v1.ts';
export type * from '../daemon/apimachinery/types/batch-v1.ts';
export type * from '../daemon/apimachinery/types/core-v1.ts';
export type {
  Condition,
  LabelSelector,
  ObjectMeta,
  OwnerReference,
  Status,
} from '../daemon/apimachinery/types/meta-v1.ts';
export type * from '../daemon/apimachinery/types/networking-v1.ts';
export type * from '../daemon/apimachinery/types/rbac-v1.ts';
export * from '../daemon/apimachinery/types/resources.ts';
// A plugin in a cluster's store may import it by this name.
export { eventsV1 as eventsGroupevents } from '../daemon/apimachinery/types/resources.ts';
export type * from '../daemon/client/api-client.ts';
export type { Informer, InformerHandler, InformerOptions, Lister, SharedInformers } from '../daemon/client/informer.ts';
export type { WorkQueue } from '../daemon/client/work-queue.ts';
export * from './client.ts';
export * from './custom-resource.ts';
export * from './plugin.ts';
