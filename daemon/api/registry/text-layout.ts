// Encodes an object as JSON part by part. For a part that the object shares with its previous version, such as an
// unchanged spec, the JSON text is copied from that version and not encoded again.
import type { JsonObject } from '../../apimachinery/json-value.ts';
import { apiVersionOf, type KubernetesObject, type Resource } from '../../apimachinery/resource.ts';
import { type ByteText, byteText } from '../codec/byte-text.ts';

/** An object's parts are the entries of its managed fields, and then its other top-level fields, such as `spec`. */
export interface TextLayout {
  /**
   * The start and the end of each part, as negative offsets from the end of the text. They stay valid when the
   * resourceVersion is later inserted into the metadata, before the parts.
   */
  readonly offsets: readonly number[];
  /** True if the spec is the same JavaScript object as in the previous version. */
  readonly keepsSpec: boolean;
}

interface LaidOutText {
  readonly text: ByteText;
  readonly layout: TextLayout;
}

export interface PreviousVersion extends LaidOutText {
  readonly object: KubernetesObject;
}

/**
 * Marks where the entries of `managedFields` are inserted into the metadata's JSON. This text cannot occur elsewhere in
 * the metadata: labels and annotations hold strings, and a quote within a string is escaped.
 */
const placeholder = '"managedFields":0';

const bodyFieldsOf = (object: JsonObject): string[] =>
  Object.keys(object).filter(
    (name) => name !== 'kind' && name !== 'apiVersion' && name !== 'metadata' && object[name] !== undefined,
  );

export function partsOf(object: KubernetesObject): unknown[] {
  const parts: unknown[] = object.metadata?.managedFields?.slice() ?? [];
  for (const name of bodyFieldsOf(object as JsonObject)) parts.push((object as JsonObject)[name]);
  return parts;
}

/** Returns the same text as `encodeForStore`, for a built-in kind. `previous.object` must not have changed since it was encoded. */
export function encodeInParts(handle: Resource, object: KubernetesObject, previous?: PreviousVersion): LaidOutText {
  const previousIndexes = new Map<unknown, number>();
  if (previous !== undefined) partsOf(previous.object).forEach((part, index) => void previousIndexes.set(part, index));
  const positions: number[] = [];
  const append = (before: ByteText, part: unknown): ByteText => {
    const index = previousIndexes.get(part);
    const encoded =
      previous === undefined || index === undefined
        ? byteText(JSON.stringify(part))
        : previous.text.slice(previous.layout.offsets[2 * index], previous.layout.offsets[2 * index + 1]);
    positions.push(before.length, before.length + encoded.length);
    return before + encoded;
  };

  const entries = object.metadata?.managedFields;
  const metadata = byteText(
    JSON.stringify({ ...object.metadata, resourceVersion: undefined, managedFields: entries && 0 }),
  );
  let text = `{"kind":"${handle.kind}","apiVersion":"${apiVersionOf(handle)}","metadata":`;
  if (entries) {
    const end = metadata.lastIndexOf(placeholder) + placeholder.length;
    text += `${metadata.slice(0, end - 1)}[`;
    for (const entry of entries) text = append(positions.length === 0 ? text : `${text},`, entry);
    text += `]${metadata.slice(end)}`;
  } else text += metadata;
  const fields = object as JsonObject;
  for (const name of bodyFieldsOf(fields)) text = append(`${text},"${name}":`, fields[name]);
  text += '}';
  const offsets = positions.map((position) => position - text.length);
  return { text, layout: { offsets, keepsSpec: previousIndexes.has(fields['spec']) } };
}
