// What an object itself shows of the manifests that other programs have applied to it: Balsa up to 0.6.0, k3s and kubectl.
// Whoever may change the object can forge these, and so have fields of that object removed, which they could do directly.
import { gunzipSync } from 'node:zlib';
import { fieldOf, keyElement, type Shape, shapeOfSchemaName } from '../apimachinery/codec/value-shape.ts';
import { isObject, isTooDeep, type JsonObject } from '../apimachinery/json-value.ts';
import type { KubernetesObject } from '../apimachinery/resource.ts';
import type { ManagedFieldsEntry } from '../apimachinery/types/meta-v1.ts';
import { own } from '../lib/own-keys.ts';

export const fieldManager = 'balsa-manifests';
const maxUnpackedBytes = 4 << 20;

function parseManifest(read: () => string): JsonObject[] {
  try {
    const manifest: unknown = JSON.parse(read());
    return isObject(manifest) && !isTooDeep(manifest) ? [manifest] : [];
  } catch {
    // The annotation is missing or damaged, so it shows no manifest.
    return [];
  }
}

export const appliedByKubectl = ({ metadata }: KubernetesObject): JsonObject[] =>
  parseManifest(() => metadata?.annotations?.['kubectl.kubernetes.io/last-applied-configuration'] ?? '');

/** The manifest in k3s's directory, if the object was imported from there. */
export function appliedByK3s({ metadata }: KubernetesObject): JsonObject[] {
  const { annotations = {} } = metadata ?? {};
  if (!annotations['objectset.rio.cattle.io/owner-gvk']?.endsWith('Kind=Addon')) return [];
  const packed = Buffer.from(annotations['objectset.rio.cattle.io/applied'] ?? '', 'base64');
  return parseManifest(() => gunzipSync(packed, { maxOutputLength: maxUnpackedBytes }).toString());
}

/** Up to 0.6.0, the directory was applied with server-side apply. */
export const serverSideEntry = ({ metadata }: KubernetesObject): ManagedFieldsEntry | undefined =>
  metadata?.managedFields?.find(({ manager, operation }) => manager === fieldManager && operation === 'Apply');

/** Returns the part of the object that `entry` owns. */
export const appliedServerSide = (live: KubernetesObject, entry: ManagedFieldsEntry, definition: string): JsonObject =>
  ownedPart(live, (entry.fieldsV1 ?? {}) as JsonObject, shapeOfSchemaName(definition)) as JsonObject;

function ownedPart(value: unknown, owned: JsonObject, shape: Shape): unknown {
  if (shape.kind === 'leaf') return value;
  if (Array.isArray(value)) return ownedElements(value, owned, shape);
  if (!isObject(value)) return value;

  const part: JsonObject = {};
  for (const name in value) {
    const field = fieldOf(shape, name);
    const below = own(owned, field.element);
    if (isObject(below)) part[name] = ownedPart(value[name], below, field.shape);
  }
  return part;
}

/** A custom resource's lists come out empty. No more is needed, because a merge replaces them whole. */
function ownedElements(list: readonly unknown[], owned: JsonObject, shape: Shape): unknown[] {
  if (shape.kind === 'set') return list.filter((element) => `v:${JSON.stringify(element)}` in owned);
  if (shape.kind !== 'keyed') return [];
  return list.filter(isObject).flatMap((element) => {
    const below = own(owned, keyElement(shape, element) ?? '');
    if (!isObject(below)) return [];
    const keys = Object.fromEntries(shape.keys.map((key) => [key, element[key]]));
    return [{ ...keys, ...(ownedPart(element, below, shape.element) as JsonObject) }];
  });
}
