// Merges a manifest into a live object by the rules of `kubectl apply`: what the manifest has is set, what has left it is removed,
// and the rest stays. Where kubectl would lose something that nobody has asked to remove, this merge keeps it:
//
// - Elements with the same merge key, such as a port for TCP and for UDP, are told apart.
// - The labels, annotations, finalizers and owners that others have added stay, even if the manifest drops the whole field.
// - A null removes a value once, when it is written. In a custom resource it is stored, as it is when the object is created.
import { type PatchField, type PatchType, patchField, patchTypeOf } from '../apimachinery/codec/patch-schema.ts';
import { stringifyExact } from '../apimachinery/exact-json.ts';
import { isObject, type JsonObject } from '../apimachinery/json-value.ts';
import { enforceOrder } from '../apimachinery/list-order.ts';
import { own } from '../lib/own-keys.ts';

export interface EarlierManifests {
  /** The object's earlier manifests, or their outlines. Only the names of their fields and the keys of their lists are read. */
  readonly manifests: readonly JsonObject[];
  /**
   * Which nulls remove a value. `all`: every one. `new`: those that the earlier manifests did not have. `replacing`: only those in
   * the place of an earlier value, for when the earlier manifests do not show their nulls.
   */
  readonly nulls: 'all' | 'new' | 'replacing';
}

type Nulls = EarlierManifests['nulls'];

const metadataType = patchTypeOf('io.k8s.apimachinery.pkg.apis.meta.v1.ObjectMeta');
const sharedMetadata: Readonly<JsonObject> = { labels: {}, annotations: {}, finalizers: [], ownerReferences: [] };

const objectOrEmpty = (value: unknown): JsonObject => (isObject(value) ? value : {});
const listOrEmpty = (value: unknown): readonly unknown[] => (Array.isArray(value) ? value : []);
const isVacant = (value: unknown): boolean => typeof value === 'object' && Object.keys(value ?? {}).length === 0;

/** `definition` is the kind's schema, and empty for a custom resource. The result shares parts with the arguments. */
export function mergeManifest(
  live: JsonObject,
  manifest: JsonObject,
  { manifests, nulls }: EarlierManifests,
  definition: string,
): JsonObject {
  const liveMetadata = objectOrEmpty(live['metadata']);
  const metadata = { ...objectOrEmpty(manifest['metadata']) };
  for (const name in sharedMetadata) if (name in liveMetadata) metadata[name] ??= sharedMetadata[name];
  const earlierMetadata = manifests.map((earlier) => objectOrEmpty(earlier['metadata']));

  const { name, namespace, uid, resourceVersion } = liveMetadata;
  return {
    ...mergeFields(live, { ...manifest, metadata: {} }, manifests, patchTypeOf(definition), nulls),
    metadata: {
      ...mergeFields(liveMetadata, metadata, earlierMetadata, metadataType, nulls),
      ...{ name, namespace, uid, resourceVersion },
    },
  };
}

function mergeFields(
  live: JsonObject,
  wanted: JsonObject,
  earlier: readonly JsonObject[],
  type: PatchType,
  nulls: Nulls,
): JsonObject {
  const merged = { ...live };
  for (const name of earlier.flatMap(Object.keys)) if (own(wanted, name) === undefined) delete merged[name];

  for (const [name, value] of Object.entries(wanted)) {
    const current = own(live, name);
    const before = earlier.map((fields) => own(fields, name)).filter((one) => one !== undefined);
    if (value !== null) merged[name] = mergeValue(current, value, before, patchField(type, name), nulls);
    else if (!nullApplies(before, nulls)) continue;
    else if (type === undefined) merged[name] = null;
    // A null in a map of strings was stored as an empty string when the object was created.
    else if (current !== '') delete merged[name];
  }
  return merged;
}

function nullApplies(before: readonly unknown[], nulls: Nulls): boolean {
  return nulls === 'all' || !before.every(isVacant) || (nulls === 'new' && !before.includes(null));
}

function mergeValue(
  live: unknown,
  wanted: unknown,
  earlier: readonly unknown[],
  field: PatchField,
  nulls: Nulls,
): unknown {
  if (Array.isArray(wanted))
    return field.merge ? mergeList(listOrEmpty(live), wanted, earlier.map(listOrEmpty), field, nulls) : wanted;
  if (!isObject(wanted) || field.replace) return wanted;
  if (field.element === undefined && !isObject(live)) return wanted;

  const merged = mergeFields(objectOrEmpty(live), wanted, earlier.map(objectOrEmpty), field.element, nulls);
  const named = Object.keys(wanted).filter((name) => wanted[name] !== null);
  if (!field.retainsKeys || named.length === 0) return merged;
  return Object.fromEntries(named.map((name) => [name, merged[name]]));
}

function mergeList(
  live: readonly unknown[],
  wanted: readonly unknown[],
  earlier: readonly (readonly unknown[])[],
  field: PatchField,
  nulls: Nulls,
): unknown[] {
  const elementsOf = identifier([live, wanted, ...earlier], field);
  const [liveElements, wantedElements] = [elementsOf(live), elementsOf(wanted)];
  const earlierElements = earlier.map(elementsOf);

  const merged = new Map(liveElements);
  for (const elements of earlierElements) for (const id of elements.keys()) merged.delete(id);
  for (const [id, element] of wantedElements) {
    const before = earlierElements.map((elements) => elements.get(id)).filter((one) => one !== undefined);
    merged.set(id, mergeValue(liveElements.get(id), element, before, field, nulls));
  }

  const order = enforceOrder([...merged.keys()], [...wantedElements.keys()], [...liveElements.keys()], '');
  return order.map((id) => merged.get(id as string));
}

/**
 * Returns a function that gives the elements of one of `lists` by their identities. An element is identified by its merge key. If
 * one of the lists repeats that key, the list's other keys count too, and then the element's position among its equals.
 */
function identifier(
  lists: readonly (readonly unknown[])[],
  { mergeKey, keys }: PatchField,
): (list: readonly unknown[]) => Map<string, unknown> {
  const keyOf = (element: unknown): string => stringifyExact([isObject(element) ? own(element, mergeKey) : element]);
  const repeated = new Set<string>();
  for (const list of lists)
    for (const [key, equals] of Map.groupBy(list, keyOf)) if (equals.length > 1) repeated.add(key);

  const fullKeyOf = (element: unknown): string => {
    if (!isObject(element) || !repeated.has(keyOf(element))) return keyOf(element);
    return stringifyExact(keys.map((key) => own(element, key) || (key === 'protocol' ? 'TCP' : null)));
  };
  return (list) => {
    const counts = new Map<string, number>();
    const identify = (key: string): string => {
      counts.set(key, (counts.get(key) ?? 0) + 1);
      return `${key} ${counts.get(key)}`;
    };
    return new Map(list.map((element) => [identify(fullKeyOf(element)), element]));
  };
}

/** Returns what `mergeManifest` reads of an earlier manifest. It has none of the manifest's values, except for the keys of lists. */
export function outlineOf(manifest: JsonObject, definition: string): JsonObject {
  const { metadata, ...rest } = manifest;
  return {
    ...outlineFields(rest, patchTypeOf(definition), []),
    metadata: outlineFields(objectOrEmpty(metadata), metadataType, []),
  };
}

function outlineFields(fields: JsonObject, type: PatchType, keys: readonly string[]): JsonObject {
  const outline = (name: string, value: unknown): unknown => {
    if (value === null || keys.includes(name)) return value;
    const field = patchField(type, name);
    if (isObject(value)) return outlineFields(value, field.element, []);
    if (!Array.isArray(value) || !field.merge) return 1;
    return value.map((element) => (isObject(element) ? outlineFields(element, field.element, field.keys) : element));
  };
  return Object.fromEntries(Object.entries(fields).map(([name, value]) => [name, outline(name, value)]));
}
