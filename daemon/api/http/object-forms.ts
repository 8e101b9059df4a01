import { apiError } from '../../apimachinery/api-error.ts';
import { isCustomSchema } from '../../apimachinery/codec/custom-schemas.ts';
import type { KubernetesObject } from '../../apimachinery/resource.ts';
import type { ResourceDescriptor } from '../resources/resource-descriptor.ts';
import { unexplained } from '../status-errors.ts';
import type { Representation } from './negotiate.ts';

/** Upstream's name of the type that it holds objects of a kind in; refusals print it. */
function typeName({ handle }: Pick<ResourceDescriptor, 'handle'>, isList: boolean): string {
  const suffix = isList ? 'List' : '';
  if (isCustomSchema(handle.definition)) return `*unstructured.Unstructured${suffix}`;
  const [first = ''] = handle.group.split('.');
  const holder = first === '' || first === 'events' ? 'core' : first;
  return `*${holder}.${handle.kind}${suffix}`;
}

/** Refuses the metadata of one object where there is a list, and the other way round. */
export function checkForm({ as }: Representation, row: Pick<ResourceDescriptor, 'handle'>, isList: boolean): void {
  if (as === 'PartialObjectMetadata' && isList) {
    const type = typeName(row, true);
    throw apiError('NotAcceptable', `you requested ${as}, but the requested object is a list (${type})`);
  }
  if (as === 'PartialObjectMetadataList' && !isList) {
    if (isCustomSchema(row.handle.definition)) throw unexplained('content is not a list');
    const type = typeName(row, false);
    throw apiError('NotAcceptable', `you requested ${as}, but the requested object is not a list (${type})`);
  }
}

const beta = 'meta.k8s.io/v1beta1';

type Metadata = KubernetesObject & { items?: readonly KubernetesObject[]; rows?: readonly { object?: unknown }[] };

/** A table, or metadata, as clients know it that are older than `meta.k8s.io/v1`: the same in all but its name. */
export function inBeta(value: object): object {
  const { items, rows } = value as Metadata;
  const renamed = (object: unknown) =>
    (object as KubernetesObject | null)?.kind === 'PartialObjectMetadata'
      ? { ...(object as object), apiVersion: beta }
      : object;
  return {
    ...value,
    apiVersion: beta,
    ...(items === undefined ? {} : { items: items.map(renamed) }),
    ...(rows === undefined ? {} : { rows: rows.map((row) => ({ ...row, object: renamed(row.object) })) }),
  };
}
