import type { FieldType } from '../../daemon/apimachinery/codec/schema.ts';
import type { Message } from './proto-files.ts';

export interface GroupVersionKind {
  readonly group: string;
  readonly version: string;
  readonly kind: string;
}

/** An entry of `definitions` in swagger.json, or a part of one. */
export interface Schema {
  readonly $ref?: string;
  readonly type?: string;
  readonly format?: string;
  readonly items?: Schema;
  readonly additionalProperties?: Schema;
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly required?: readonly string[];
  readonly 'x-kubernetes-group-version-kind'?: readonly GroupVersionKind[];
  readonly [extension: `x-${string}`]: unknown;
}

/** Served only as JSON. */
const withoutMessage = ['io.k8s.apimachinery.pkg.version.Info'];

function typeOf({ $ref, type, format, items, additionalProperties }: Schema): FieldType {
  if ($ref !== undefined) return $ref.replace('#/definitions/', '@');
  if (items !== undefined) return [typeOf(items)];
  if (additionalProperties !== undefined) return { map: typeOf(additionalProperties) };
  return format ?? type ?? 'any';
}

const fieldFacts = (schema: Schema): object => ({
  t: typeOf(schema),
  listType: schema['x-kubernetes-list-type'],
  listMapKeys: schema['x-kubernetes-list-map-keys'],
  mapType: schema['x-kubernetes-map-type'],
  mergeKey: schema['x-kubernetes-patch-merge-key'],
  strategy: schema['x-kubernetes-patch-strategy'],
});

/** Joins a schema with its protobuf message. Fields are paired by name: daemon/api/protobuf/layout.ts numbers the others. */
export function schemaFacts(name: string, schema: Schema, messages: ReadonlyMap<string, Message>): object {
  // The types of CRDs are named after another module than the one that has them.
  const proto = name
    .replace(/^io\.k8s\./, 'k8s.io.')
    .replace('extensions-apiserver', 'extensions-api')
    .replaceAll('-', '_');
  const message = messages.get(proto);
  if (message === undefined && !withoutMessage.includes(name))
    throw new Error(
      `no generated.proto has the message ${proto}: add the proto files of the release that swagger.json is of`,
    );
  const fields = Object.entries(schema.properties ?? {}).map(([field, one]) => [
    field,
    { ...fieldFacts(one), ...message?.get(field) },
  ]);
  // DeleteOptions and WatchEvent are in every group, and so belong to none.
  const [gvk, ...others] = schema['x-kubernetes-group-version-kind'] ?? [];
  return {
    ...(fields.length === 0 ? { t: typeOf(schema) } : { fields: Object.fromEntries(fields) }),
    gvk: gvk && others.length === 0 ? [gvk.group, gvk.version, gvk.kind] : undefined,
    proto: message && proto,
    required: schema.required,
  };
}
