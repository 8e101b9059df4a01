import type { ApiError } from '../../apimachinery/api-error.ts';
import { isCustomSchema } from '../../apimachinery/codec/custom-schemas.ts';
import { apiVersionOf, type KubernetesObject, listKindOf } from '../../apimachinery/resource.ts';
import { type ByteText, byteText, joinBytes } from '../codec/byte-text.ts';
import { memoryBudget } from '../memory-budget.ts';
import { fillMessage } from '../protobuf/encode.ts';
import { EncodedObjects } from '../protobuf/encoded-objects.ts';
import { encodeObject, encodeWatchFrame, envelopeHeadOf, fillPartial, payload } from '../protobuf/envelope.ts';
import type { ListPage } from '../registry/reads.ts';
import type { StoredObject } from '../registry/stored-object.ts';
import type { ResourceDescriptor } from '../resources/resource-descriptor.ts';
import { bookmarkTable, type IncludeObject, toTable } from '../table/table.ts';
import type { WatchBatch, WatchFrames } from '../watchcache/watch-groups.ts';
import type { Representation } from './negotiate.ts';
import { inBeta } from './object-forms.ts';

export type { IncludeObject } from '../table/table.ts';

const frameEnd = '}\n';
const eventStart = {
  ADDED: '{"type":"ADDED","object":',
  MODIFIED: '{"type":"MODIFIED","object":',
  DELETED: '{"type":"DELETED","object":',
} as const;

function partialMetadata(object: KubernetesObject): KubernetesObject {
  return { kind: 'PartialObjectMetadata', apiVersion: 'meta.k8s.io/v1', metadata: object.metadata ?? {} };
}

export function listMeta(page: ListPage) {
  return {
    resourceVersion: String(page.revision),
    ...(page.continue === undefined ? {} : { continue: page.continue }),
    ...(page.remaining === undefined ? {} : { remainingItemCount: page.remaining }),
    ...(page.shardSelector === undefined ? {} : { shardInfo: { selector: page.shardSelector } }),
  };
}

/** The metadata of a list of whole objects: one of custom resources says even that nothing follows. */
export function ownListMeta(page: ListPage) {
  return saysItemTypes(page) ? { continue: '', ...listMeta(page) } : listMeta(page);
}

/** Custom resources say in lists, too, what they are; for all others the list says it. */
export function saysItemTypes(page: ListPage): boolean {
  return isCustomSchema(page.row.handle.definition);
}

function withoutType({ kind: _kind, apiVersion: _apiVersion, ...rest }: KubernetesObject): object {
  return rest;
}

/** A list as one object. */
export function listObject(page: ListPage): object {
  const { handle } = page.row;
  return {
    kind: listKindOf(handle),
    apiVersion: apiVersionOf(handle),
    metadata: ownListMeta(page),
    items: page.items.map(({ object }) => (saysItemTypes(page) ? object : withoutType(object))),
  };
}

export function partialList(page: ListPage): object {
  return {
    kind: 'PartialObjectMetadataList',
    apiVersion: 'meta.k8s.io/v1',
    metadata: listMeta(page),
    // Unlike a list of objects, an empty one of these says null.
    items: page.items.length === 0 ? null : page.items.map((item) => partialMetadata(item.object)),
  };
}

export function listTable(page: ListPage, includeObject: IncludeObject): object {
  return toTable(
    page.row,
    page.items.map((item) => item.object),
    { now: new Date(), includeObject, metadata: listMeta(page) },
  );
}

function objectTable(
  row: ResourceDescriptor,
  object: KubernetesObject,
  includeObject: IncludeObject,
  withColumns = true,
): object {
  const { resourceVersion } = object.metadata ?? {};
  return toTable(row, [object], {
    now: new Date(),
    includeObject,
    metadata: resourceVersion === undefined ? {} : { resourceVersion },
    isList: false,
    withColumns,
  });
}

/** The form in which objects are sent, such as Table, and that form's API version. */
export type ObjectForm = Pick<Representation, 'as' | 'metaVersion'>;

/** One object in the form asked for. */
export function formOf(
  stored: StoredObject,
  { as, metaVersion }: ObjectForm,
  includeObject: IncludeObject,
  withColumns = true,
): object {
  if (as === '') return stored.object;
  const form =
    as === 'Table'
      ? objectTable(stored.row, stored.object, includeObject, withColumns)
      : partialMetadata(stored.object);
  return metaVersion === 'v1beta1' ? inBeta(form) : form;
}

const partialObjects = new EncodedObjects(
  (stored) => payload((writer) => fillPartial(stored.peek(), writer)),
  memoryBudget.protobuf / 4,
);
const wholeObjects = new EncodedObjects(
  (stored) => payload((writer) => fillMessage(stored.row.handle.definition, stored.peek(), writer)),
  memoryBudget.protobuf,
);

/** Objects as they stand in protobuf lists and envelopes: whole, or their metadata alone. */
export function protobufPayload(form: ObjectForm): (stored: StoredObject) => ByteText {
  const encoded = form.as === '' ? wholeObjects : partialObjects;
  return (stored) => encoded.get(stored);
}

const partialKind = { group: 'meta.k8s.io', version: 'v1', kind: 'PartialObjectMetadata' };

/** One object in protobuf. The result of a write is not cached: most versions are replaced before anybody reads them. */
export function protobufOf(stored: StoredObject, form: ObjectForm, isWriteResult = false): Buffer {
  const head = envelopeHeadOf(form.as === '' ? stored.row.handle : partialKind);
  const encoded = form.as === '' ? wholeObjects : partialObjects;
  const message = isWriteResult ? encoded.peek(stored) : encoded.get(stored);
  return joinBytes([head, message], head.length + message.length);
}

/**
 * The frames of a batch of watch events; made once however many watchers want this form. `isFirst`: a watch that is sent
 * tables learns the columns from its first event.
 */
export function watchFrames(
  batch: WatchBatch,
  form: ObjectForm,
  includeObject: IncludeObject,
  format: Representation['format'],
  isFirst: boolean,
): WatchFrames {
  const table = `Table ${includeObject}${isFirst ? ' first' : ''}`;
  const shown = `${form.metaVersion} ${form.as === 'Table' ? table : form.as}`;
  const key = format === 'protobuf' ? `protobuf ${shown}` : shown;
  let frames = batch.encoded.get(key);
  if (frames === undefined) {
    const parts: (ByteText | Uint8Array)[] = [];
    const sizes: number[] = [];
    let length = 0;
    for (const [index, event] of batch.events.entries()) {
      const from = parts.length;
      const withColumns = isFirst && index === 0;
      if (format === 'protobuf') {
        parts.push(encodeWatchFrame(event.type, protobufOf(event.object, form)));
      } else parts.push(eventStart[event.type], jsonOf(event.object, form, includeObject, withColumns), frameEnd);
      let size = 0;
      for (let i = from; i < parts.length; i++) size += parts[i]!.length;
      sizes.push(size);
      length += size;
    }
    frames = { bytes: joinBytes(parts, length), sizes };
    batch.encoded.set(key, frames);
  }
  return frames;
}

function jsonOf(stored: StoredObject, form: ObjectForm, includeObject: IncludeObject, withColumns: boolean): ByteText {
  return form.as === '' ? stored.json : byteText(JSON.stringify(formOf(stored, form, includeObject, withColumns)));
}

/** Encodes a single watch event outside a batch. */
function singleFrame(type: string, object: object, format: Representation['format']): WatchFrames {
  const bytes =
    format === 'protobuf'
      ? encodeWatchFrame(type, encodeObject(object))
      : Buffer.from(`${JSON.stringify({ type, object })}\n`);
  return { bytes, sizes: [bytes.length] };
}

export function bookmarkFrame(
  row: ResourceDescriptor,
  object: KubernetesObject,
  form: ObjectForm,
  includeObject: IncludeObject,
  format: Representation['format'],
  withColumns: boolean,
): WatchFrames {
  if (form.as === '') return singleFrame('BOOKMARK', object, format);
  const sent =
    form.as === 'Table' ? bookmarkTable(row, object, { includeObject, withColumns }) : partialMetadata(object);
  return singleFrame('BOOKMARK', form.metaVersion === 'v1beta1' ? inBeta(sent) : sent, format);
}

export function errorFrame(error: ApiError, format: Representation['format']): WatchFrames {
  return singleFrame('ERROR', error.status, format);
}
