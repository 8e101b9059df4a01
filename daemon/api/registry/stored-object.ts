import { isCustomSchema } from '../../apimachinery/codec/custom-schemas.ts';
import { inPresentForm } from '../../apimachinery/codec/present-form.ts';
import { parseExact, stringifyExact } from '../../apimachinery/exact-json.ts';
import { goJson } from '../../apimachinery/go-value.ts';
import { copyJson, type JsonObject } from '../../apimachinery/json-value.ts';
import { apiVersionOf, type KubernetesObject } from '../../apimachinery/resource.ts';
import { flatMapInTimeSlices, inTimeSlices } from '../../lib/time-slices.ts';
import { type ByteText, byteText, readByteText } from '../codec/byte-text.ts';
import { CompressedText, compressOutsideHeap, compressTogether } from '../codec/compressed-texts.ts';
import { objectOverheadBytes } from '../memory-budget.ts';
import type { ResourceDescriptor } from '../resources/resource-descriptor.ts';
import { mayPack, type PackedText, packLarge, shortMetadata } from './packed-text.ts';
import { shareWithSiblings } from './shared-parts.ts';
import type { TextLayout } from './text-layout.ts';
import { keepUnpacked, unpackedTextOf } from './unpacked-texts.ts';

/**
 * The bytes an object is stored as are the bytes a client gets, but for the resource version, which only the store
 * knows: it is spliced in at the start of `metadata`. For that, stored text always begins with this prefix.
 */
function textPrefix(row: ResourceDescriptor): string {
  return `{"kind":${JSON.stringify(row.handle.kind)},"apiVersion":${JSON.stringify(apiVersionOf(row.handle))},"metadata":{`;
}

const prefixes = new WeakMap<ResourceDescriptor, ByteText>();

function prefixOf(row: ResourceDescriptor): ByteText {
  let prefix = prefixes.get(row);
  if (prefix === undefined) {
    prefix = byteText(textPrefix(row));
    prefixes.set(row, prefix);
  }
  return prefix;
}

/** How much of a client's text of an object says its type: all up to `"metadata"`, with the bracket that opens it. */
export function typeLength(row: ResourceDescriptor): number {
  return prefixOf(row).length - '"metadata":{'.length;
}

const partialHead = '{"kind":"PartialObjectMetadata","apiVersion":"meta.k8s.io/v1","metadata":';

const quote = 0x22;
const backslash = 0x5c;
const open = 0x7b;
const close = 0x7d;

/** Where the JSON object that begins at `from` ends. With a `startDepth` of 1, `from` is between its fields. */
export function endOfObject(json: ByteText, from: number, startDepth = 0): number {
  let depth = startDepth;
  for (let at = from; at < json.length; at++) {
    const byte = json.charCodeAt(at);
    if (byte === quote) {
      for (at++; at < json.length && json.charCodeAt(at) !== quote; at++) if (json.charCodeAt(at) === backslash) at++;
    } else if (byte === open) depth++;
    else if (byte === close && --depth === 0) return at + 1;
  }
  return json.length;
}

/** The JSON text under which `object` is stored: type and metadata first, without its resource version. */
export function encodeForStore(row: ResourceDescriptor, object: KubernetesObject): ByteText {
  const ordered = typeFirst(row, object);
  if (ordered.metadata?.resourceVersion !== undefined)
    ordered.metadata = { ...ordered.metadata, resourceVersion: undefined };
  return byteText((row.escapesAsGo ? goJson : stringifyExact)(ordered));
}

/** Puts the revision into a text that begins with the row's prefix. */
function withResourceVersion(row: ResourceDescriptor, text: ByteText, revision: number): ByteText {
  const prefix = prefixOf(row);
  const more = text.charCodeAt(prefix.length) === close ? '' : ',';
  // Joined, it is one string, and not a tree that holds on to the former.
  return [prefix, `"resourceVersion":"${revision}"${more}`, text.slice(prefix.length)].join('');
}

/** `namespace/name`, or `name` of a cluster-scoped object. */
export function cacheKey(namespace: string, name: string): string {
  return namespace === '' ? name : `${namespace}/${name}`;
}

const freshMs = 10;
/** A buffer costs the heap about as much as a shorter text does. */
const shortestPacked = 256;
const recent: StoredObject[] = [];

/** The labels and fields that selectors match on. */
interface Selectable {
  readonly labels: Readonly<Record<string, string>> | undefined;
  readonly fields: Readonly<Record<string, string>>;
}

function selectableOf(
  row: ResourceDescriptor,
  object: KubernetesObject,
  fields = row.selectableFields?.(object),
): Selectable {
  const { name = '', namespace = '', labels } = object.metadata ?? {};
  return {
    labels,
    fields: { 'metadata.name': name, 'metadata.namespace': namespace, ...fields },
  };
}

/**
 * One object at one revision. Its response bytes are made at most once, and it is decoded once for all who use it at the
 * same time, however many readers and watchers there are. Nothing that it hands out may be changed.
 */
export class StoredObject<T extends KubernetesObject = KubernetesObject> {
  readonly row: ResourceDescriptor;
  readonly key: string;
  readonly revision: number;
  /** About how long its text is. */
  readonly size: number;
  /** Known if this process has encoded or decoded the object in parts. */
  layout: TextLayout | undefined;
  #held: ByteText | CompressedText | PackedText;
  #spliced = false;
  /** An object takes several times the memory of its text: it is kept for as long as someone uses it. */
  #object: WeakRef<T> | undefined;
  /**
   * The object that the text was encoded from, for the watchers of the write. Not weakly held unless one of them asks
   * for it: V8 moves all that a `WeakRef` holds into its old heap.
   */
  #fresh: T | undefined;
  /** This process has made the text, or has found it to be in the present form. */
  readonly #isOwn: boolean;
  #selectable: Selectable | undefined;
  #views: Map<ResourceDescriptor, StoredObject> | undefined;

  /** `text`: as stored. */
  constructor(row: ResourceDescriptor, key: string, revision: number, text: ByteText | PackedText, object?: T) {
    this.row = row;
    this.key = key;
    this.revision = revision;
    this.#held = text;
    this.size = typeof text === 'string' ? text.length : text.size;
    this.#isOwn = object !== undefined;
    this.#fresh = object;
    // The splice comes now, while the stored text can still die young.
    this.#spliced = revision > 0 && this.#splice();
    if (object !== undefined && recent.push(this) === 1) setTimeout(StoredObject.#forgetFresh, freshMs).unref();
  }

  /** An object as it was read from the store; packed if it is large. */
  static fromStore(row: ResourceDescriptor, key: string, revision: number, text: ByteText): StoredObject {
    const plain = new StoredObject(row, key, revision, text);
    if (!mayPack(row, text)) return plain;
    const packed = packLarge(row, text, plain.#summarized(), plain.#spliced);
    return packed === undefined ? plain : new StoredObject(row, key, revision, packed);
  }

  /** An object that this process has encoded as `text`, and perhaps packed. */
  static written(
    row: ResourceDescriptor,
    key: string,
    revision: number,
    { text, packed, object }: { text: ByteText; packed: PackedText | undefined; object: KubernetesObject },
  ): StoredObject {
    const stored = new StoredObject(row, key, revision, packed ?? text, object);
    if (packed !== undefined) keepUnpacked(stored, withResourceVersion(row, text, revision));
    return stored;
  }

  /** As much of the object as its summary needs. A start reads every object, and most have no selectable fields. */
  #summarized(): KubernetesObject {
    const [prefix, text] = [prefixOf(this.row), this.#text];
    if (this.row.selectableFields !== undefined || !text.startsWith(prefix)) return this.peek();
    const from = prefix.length - 1;
    return { metadata: JSON.parse(readByteText(text.slice(from, endOfObject(text, from)))) };
  }

  static #forgetFresh(): void {
    for (const stored of recent.splice(0)) stored.#fresh = undefined;
  }

  get namespace(): string {
    const slash = this.key.indexOf('/');
    return slash === -1 ? '' : this.key.slice(0, slash);
  }

  get name(): string {
    return this.key.slice(this.key.indexOf('/') + 1);
  }

  get #text(): ByteText {
    const held = this.#held;
    if (typeof held === 'string') return held;
    if (held instanceof CompressedText) return held.read();
    const kept = unpackedTextOf(this);
    if (kept !== undefined) return kept;
    return held.isServed ? keepUnpacked(this, withResourceVersion(this.row, held.read(), this.revision)) : held.read();
  }

  get #packed(): PackedText | undefined {
    const held = this.#held;
    return typeof held === 'string' || held instanceof CompressedText ? undefined : held;
  }

  get isPacked(): boolean {
    return this.#packed !== undefined;
  }

  /** The bytes that the object counts toward `--max-stored-bytes`. The value never changes. */
  get cost(): number {
    return this.#packed?.cost ?? this.size + objectOverheadBytes;
  }

  /** Moves any object's text out of the heap, until `unpack`. For a store that is larger than the heap. */
  pack(): void {
    if (typeof this.#held !== 'string' || this.size < shortestPacked) return;
    const text = this.#withoutRevision();
    const { read } = compressOutsideHeap(text ?? this.#held);
    this.#held = { size: this.size, cost: this.cost, isServed: text !== undefined, read };
  }

  /** Compresses similar objects that are seldom read, and are dropped at about the same time. */
  static compress(objects: readonly StoredObject[]): void {
    const plain = objects.filter((stored) => typeof stored.#held === 'string');
    const texts = compressTogether(plain.map((stored) => stored.#text));
    for (const [index, stored] of plain.entries()) stored.#held = texts[index]!;
  }

  unpack(): void {
    const packed = this.#packed;
    if (packed === undefined || packed.summary !== undefined) return;
    this.#held = this.#text;
    this.#spliced = packed.isServed;
  }

  /** The decoded object, with its resource version. Shared: never change it. */
  get object(): T {
    const kept = this.#object?.deref();
    if (kept !== undefined) return kept;
    const decoded = this.borrow();
    // V8 keeps what a `WeakRef` holds until the task ends: a loop over all packed objects would fill the heap.
    if (this.isPacked && unpackedTextOf(this) === undefined) return decoded;
    // An object that is being deleted is made of its previous version's parts, and will soon be gone.
    const isLeaving = this.#isOwn && decoded.metadata?.deletionTimestamp !== undefined;
    const hasSharedSpec = this.#fresh !== undefined && this.layout?.keepsSpec === true;
    const [object, reference] =
      this.isPacked || isLeaving ? [decoded, new WeakRef(decoded)] : shareWithSiblings(decoded, hasSharedSpec);
    this.#object = reference;
    this.#fresh = undefined;
    return object;
  }

  /** Like `object`, for a caller that will not keep the result. A newly decoded copy is not cached. */
  borrow(): T {
    if (this.#isOwn) return this.peek();
    return this.#object?.deref() ?? inPresentForm(this.row.handle.definition, this.#decode());
  }

  /** As `borrow`, for a reader that passes once over many, and takes them in the form that they were stored in. */
  peek(): T {
    return this.#fresh ?? this.#object?.deref() ?? this.#decode();
  }

  /** The metadata, without annotations and managed fields. Does not unpack a large object. */
  get metadataOnly(): KubernetesObject {
    const summary = this.#packed?.summary;
    if (summary === undefined) return { metadata: shortMetadata(this.peek()) };
    return { metadata: { ...summary.metadata, resourceVersion: String(this.revision) } };
  }

  #decode(): T {
    const object = this.#parse();
    object.metadata ??= {};
    if (this.revision > 0) object.metadata.resourceVersion = String(this.revision);
    this.row.normalizeStored?.(object);
    return object;
  }

  /** Returns the labels and fields that selectors match on. They are cached, because a list may need them for every object. */
  selectableBy(row: ResourceDescriptor): Selectable {
    if (row !== this.row) return selectableOf(row, this.peek());
    if (this.#selectable !== undefined) return this.#selectable;
    const summary = this.#packed?.summary;
    const isEnough = summary !== undefined && (summary.fields !== undefined || row.selectableFields === undefined);
    this.#selectable = isEnough ? selectableOf(row, summary, summary.fields) : selectableOf(row, this.peek());
    return this.#selectable;
  }

  /** The JSON text of a `PartialObjectMetadata`: what clients get that ask for metadata alone. */
  get metadataJson(): ByteText {
    const { json } = this;
    const from = prefixOf(this.row).length - 1;
    return `${partialHead}${json.slice(from, endOfObject(json, from))}}`;
  }

  #parse(): T {
    // Only custom resources have numbers that long.
    const parse = isCustomSchema(this.row.handle.definition) ? parseExact : JSON.parse;
    return parse(readByteText(this.#text)) as T;
  }

  /** The JSON text that a client gets. */
  get json(): ByteText {
    const packed = this.#packed;
    if (packed?.isServed === false) return this.#servePacked(packed);
    // Revision 0: a dry run's result, never stored. Not in our form: written by another program (an API server on a shared store).
    if (!this.#spliced && this.revision > 0 && packed === undefined) {
      this.#held = byteText(stringifyExact(typeFirst(this.row, this.object)));
    }
    this.#spliced = true;
    return this.#text;
  }

  /** Makes the text that a client gets, and keeps that one packed. */
  #servePacked(packed: PackedText): ByteText {
    const text = encodeForStore(this.row, this.borrow());
    const { read } = text === packed.read() ? packed : compressOutsideHeap(text);
    this.#held = { ...packed, isServed: true, read };
    return withResourceVersion(this.row, text, this.revision);
  }

  /** Puts the revision into the text; false when it does not begin as ours does, or has to be made again. */
  #splice(): boolean {
    const text = this.#held;
    if (typeof text !== 'string' || this.row.normalizeStored !== undefined) return false;
    if (!text.startsWith(prefixOf(this.row))) return false;
    this.#held = withResourceVersion(this.row, text, this.revision);
    return true;
  }

  /** The same object at another revision: what a watcher is told of a deletion. */
  withRevision(revision: number): StoredObject<T> {
    const packed = this.#packed;
    if (packed !== undefined) return new StoredObject<T>(this.row, this.key, revision, packed);
    const text = this.#isOwn ? this.#withoutRevision() : undefined;
    const isDecoded = (this.#fresh ?? this.#object?.deref()) !== undefined;
    if (text !== undefined && !isDecoded) return new StoredObject<T>(this.row, this.key, revision, text);
    const object = this.borrow();
    const copy = { ...object, metadata: { ...object.metadata, resourceVersion: String(revision) } };
    return new StoredObject<T>(this.row, this.key, revision, text ?? encodeForStore(this.row, copy), copy);
  }

  /** The text without the revision, if that was put in. */
  #withoutRevision(): ByteText | undefined {
    const prefix = prefixOf(this.row);
    const head = `${prefix}"resourceVersion":"${this.revision}",`;
    const text = this.#text;
    return this.#spliced && text.startsWith(head) ? prefix + text.slice(head.length) : undefined;
  }

  /** Caches the result of converting this object to the version of `row`. */
  keepView(row: ResourceDescriptor, object: KubernetesObject): void {
    object.metadata = { ...object.metadata, resourceVersion: String(this.revision) };
    this.#views ??= new Map();
    const text = encodeForStore(row, object);
    const packed = packLarge(row, text, object, true);
    this.#views.set(row, new StoredObject(row, this.key, this.revision, packed ?? text, packed ? undefined : object));
  }

  /** This object in another served version of its kind. */
  viewAs(row: ResourceDescriptor): StoredObject {
    // Not converted yet: who shows it to a client has to use `viewsOf`.
    if (row.convert !== undefined) return this.#views?.get(row) ?? this;
    if (row === this.row || row.stored === undefined) return this;
    this.#views ??= new Map();
    const view = this.#views.get(row) ?? this.#convert(row, row.stored);
    this.#views.set(row, view);
    return view;
  }

  #convert(row: ResourceDescriptor, stored: NonNullable<ResourceDescriptor['stored']>): StoredObject {
    const packed = this.#packed;
    if (packed?.summary !== undefined) {
      // Converted for each reader: a copy for each served version would count against no limit.
      const read = (): ByteText => encodeForStore(row, stored.fromStored(this.borrow()));
      const summary = { metadata: packed.summary.metadata };
      return new StoredObject(row, this.key, this.revision, { ...packed, isServed: true, summary, read });
    }
    const object = stored.fromStored(this.object);
    object.metadata = { ...object.metadata, resourceVersion: String(this.revision) };
    return new StoredObject(row, this.key, this.revision, encodeForStore(row, object), object);
  }
}

/** A conversion webhook is sent so much text at a time: the objects are decoded meanwhile. */
const conversionBatchBytes = 4 * 2 ** 20;

/** As `viewAs` of each, where the conversion may take a call to another program. */
export async function viewsOf(
  objects: readonly StoredObject[],
  row: ResourceDescriptor,
): Promise<readonly StoredObject[]> {
  if (row.convert === undefined) {
    return row.stored === undefined ? objects : flatMapInTimeSlices(objects, (stored) => [stored.viewAs(row)]);
  }
  const version = apiVersionOf(row.handle);
  const batches: StoredObject[][] = [];
  let room = 0;
  await inTimeSlices(objects, (stored) => {
    if (stored.viewAs(row) !== stored) return;
    const { object } = stored;
    if (object.apiVersion === version) return stored.row === row ? undefined : stored.keepView(row, copyJson(object));
    if (room <= 0) {
      batches.push([]);
      room = conversionBatchBytes;
    }
    batches.at(-1)!.push(stored);
    room -= stored.size;
  });
  for (const batch of batches) {
    const converted = await row.convert(batch.map(({ object }) => object));
    for (const [index, stored] of batch.entries()) stored.keepView(row, converted[index]!);
  }
  return objects.map((stored) => stored.viewAs(row));
}

export function viewOf(stored: StoredObject, row: ResourceDescriptor): StoredObject | Promise<StoredObject> {
  return row.convert === undefined ? stored.viewAs(row) : viewsOf([stored], row).then(([view]) => view!);
}

function typeFirst({ handle }: ResourceDescriptor, object: KubernetesObject): KubernetesObject {
  const ordered: JsonObject = { kind: handle.kind, apiVersion: apiVersionOf(handle), metadata: object.metadata ?? {} };
  // `Object.keys` avoids a deoptimization loop that one object in dictionary mode can start in `for...in`.
  for (const name of Object.keys(object)) {
    if (name !== 'kind' && name !== 'apiVersion' && name !== 'metadata') ordered[name] = (object as JsonObject)[name];
  }
  return ordered;
}
