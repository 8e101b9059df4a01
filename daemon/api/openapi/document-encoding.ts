// A document is encoded one path and one schema at a time, so that other requests are served meanwhile.

import { inTimeSlices } from '../../lib/time-slices.ts';
import type { Json } from './schemas.ts';

/** A path or a schema, with its name. */
export type Entry = readonly [string, unknown];

/** A document's frame has these in the places of its paths and its schemas. */
export const slots = { paths: '<paths>', schemas: '<schemas>' } as const;

type EncodeEntry = (name: string, value: Json) => Uint8Array;

export interface Encoding {
  readonly path: EncodeEntry;
  readonly schema: EncodeEntry;
  /** Returns the chunks of the whole document. */
  readonly document: (frame: Json, paths: readonly Uint8Array[], schemas: readonly Uint8Array[]) => Uint8Array[];
}

const jsonEntry: EncodeEntry = (name, value) => Buffer.from(`,${JSON.stringify(name)}:${JSON.stringify(value)}`);

/** The first member of an object has no comma before it. */
const members = (entries: readonly Uint8Array[]): Uint8Array[] =>
  entries.map((entry, index) => (index === 0 ? entry.subarray(1) : entry));

export const jsonEncoding: Encoding = {
  path: jsonEntry,
  schema: jsonEntry,
  document(frame, paths, schemas) {
    const [start, middle, end] = JSON.stringify(frame).split(new RegExp(`"${slots.paths}"|"${slots.schemas}"`));
    return [
      Buffer.from(`${start}{`),
      ...members(paths),
      Buffer.from(`}${middle}{`),
      ...members(schemas),
      Buffer.from(`}${end}`),
    ];
  },
};

/** Returns the entries in the order of their names, each name once. */
export async function encodeEntries(entries: Iterable<Entry>, encode: EncodeEntry): Promise<Uint8Array[]> {
  const encoded = new Map<string, Uint8Array>();
  await inTimeSlices(entries, ([name, value]) => encoded.set(name, encode(name, value as Json)), 'large');
  return [...encoded.keys()].sort().map((name) => encoded.get(name)!);
}

/** `schemas` is read after `paths`. */
export async function encodeDocument(
  encoding: Encoding,
  frame: Json,
  paths: Iterable<Entry>,
  schemas: Iterable<Entry>,
): Promise<Buffer> {
  const encodedPaths = await encodeEntries(paths, encoding.path);
  const chunks = encoding.document(frame, encodedPaths, await encodeEntries(schemas, encoding.schema));
  const document = Buffer.allocUnsafe(chunks.reduce((sum, chunk) => sum + chunk.length, 0));
  let length = 0;
  await inTimeSlices(chunks, (chunk) => {
    document.set(chunk, length);
    length += chunk.length;
  });
  return document;
}
