import { fieldOf, keyElement, type ListShape, type Shape } from '../../apimachinery/codec/value-shape.ts';
import { stringifyExact } from '../../apimachinery/exact-json.ts';
import { equalJson, isObject, type JsonObject } from '../../apimachinery/json-value.ts';
import { own } from '../../lib/own-keys.ts';
import { elementText, emptySet, type FieldSet, makeNode } from './field-set.ts';
import { TypedPatchError } from './typed-patch.ts';

/** The fields that an applied configuration names, and so owns. */
export function fieldsOf(value: JsonObject, shape: Shape): FieldSet {
  return childFields(value, shape, '') ?? emptySet;
}

/** Whether a field with this value can be owned, itself or by a part. A list whose elements have owners cannot while it is empty. */
export function hasFields(value: unknown, shape: Shape): boolean {
  if (Array.isArray(value)) return value.length > 0 || (shape.kind !== 'keyed' && shape.kind !== 'set');
  if (!isObject(value) || shape.kind !== 'struct') return true;
  const names = Object.keys(value);
  return names.length === 0 || names.some((name) => hasFields(value[name], fieldOf(shape, name).shape));
}

function childFields(value: JsonObject, shape: Shape, path: string): Record<string, FieldSet> {
  const children: Record<string, FieldSet> = {};
  for (const name in value) {
    const { element, shape: child } = fieldOf(shape, name);
    const inStruct = shape.kind === 'struct' && shape.fields.has(name);
    const node = fieldNode(value[name], child, !inStruct, `${path}.${name}`);
    if (node !== undefined) children[element] = node;
  }
  return children;
}

/** `member`: the element is in the set even when it holds others, as entries of maps and lists are. */
function fieldNode(value: unknown, shape: Shape, member: boolean, path: string): FieldSet | undefined {
  if (value === undefined) return undefined;
  if (isObject(value) && (shape.kind === 'struct' || shape.kind === 'map' || shape.kind === 'deduced')) {
    const children = childFields(value, shape, path);
    return makeNode(member || Object.keys(value).length === 0, children);
  }
  if (Array.isArray(value) && shape.kind === 'keyed') {
    const children: Record<string, FieldSet> = {};
    for (const [index, item] of value.entries()) {
      const element = isObject(item) ? keyElement(shape, item) : undefined;
      if (element === undefined) {
        const keys = `[${shape.keys.map((key) => JSON.stringify(key)).join(' ')}]`;
        throw new TypedPatchError(
          `${path}: element ${index}: associative list with keys has an element that omits all key fields ${keys} (and doesn't have default values for any key fields)`,
        );
      }
      if (element in children) throw new TypedPatchError(`${path}: duplicate entries for key ${elementText(element)}`);
      children[element] = fieldNode(item, shape.element, true, path + elementText(element)) ?? emptySet;
    }
    return makeNode(member, children);
  }
  if (Array.isArray(value) && shape.kind === 'set') {
    const children: Record<string, FieldSet> = {};
    for (const [index, item] of value.entries()) {
      if (item === null) {
        throw new TypedPatchError(
          `${path}: element ${index}: associative list without keys has an element that's an explicit null`,
        );
      }
      const element = `v:${stringifyExact(item)}`;
      if (element in children) throw new TypedPatchError(`${path}: duplicate entries for key ${elementText(element)}`);
      children[element] = emptySet;
    }
    return makeNode(member, children);
  }
  if (Array.isArray(value) && shape.kind === 'leaf' && typeof shape.holds === 'object') {
    // Owned as a whole, but keys within it may not repeat either.
    for (const [index, item] of value.entries()) fieldNode(item, shape.holds.list, true, `${path}[${index}]`);
  }
  return emptySet;
}

/** The fields that changed from one object to the next. */
export interface Comparison {
  readonly added: FieldSet;
  readonly modified: FieldSet;
  readonly removed: FieldSet;
}

/** Returns the fields of a new object. This is a faster `compareObjects` against an empty object. */
export function addedFields(now: JsonObject, shape: Shape): FieldSet {
  return addedChildren(now, shape, false) ?? emptySet;
}

function addedChildren(now: JsonObject, shape: Shape, parentIsNew: boolean): Record<string, FieldSet> | undefined {
  let children: Record<string, FieldSet> | undefined;
  for (const name in now) {
    const value = now[name];
    if (value === undefined) continue;
    const field = fieldOf(shape, name);
    const isNew = parentIsNew || field.always === undefined;
    const isOther = !isNew && field.shape.kind === 'leaf' && !equalJson(value, field.always);
    const node = addedNode(value, field.shape, isNew || isOther);
    if (node === undefined) continue;
    children ??= {};
    children[field.element] = node;
  }
  return children;
}

function addedNode(value: unknown, shape: Shape, isNew: boolean): FieldSet | undefined {
  if (typeof value === 'object' && value !== null && shape.kind !== 'leaf') {
    if (Array.isArray(value)) {
      const elements = shape.kind === 'keyed' || shape.kind === 'set' ? elementsOf(value, shape) : undefined;
      if (elements === undefined || elements.size === 0) return isNew ? emptySet : undefined;
      const children: Record<string, FieldSet> = {};
      for (const [key, items] of elements) {
        const hasParts = shape.kind === 'keyed' && items.length === 1;
        children[key] = (hasParts ? addedNode(items[0], shape.element, true) : undefined) ?? emptySet;
      }
      return makeNode(isNew, children);
    }
    if (shape.kind !== 'keyed' && shape.kind !== 'set') {
      return makeNode(isNew, addedChildren(value as JsonObject, shape, isNew));
    }
  }
  return isNew ? emptySet : undefined;
}

interface Changes {
  added?: FieldSet | undefined;
  modified?: FieldSet | undefined;
  removed?: FieldSet | undefined;
}

const nothing: Changes = {};

/** Fields added, changed and taken away, by the shape of the object. */
export function compareObjects(old: JsonObject, now: JsonObject, shape: Shape): Comparison {
  const { added = emptySet, modified = emptySet, removed = emptySet } = compareFields(old, now, shape) ?? nothing;
  return { added, modified, removed };
}

/** Collects the changes of the parts of a value. */
class Parts {
  #added: Children;
  #modified: Children;
  #removed: Children;

  add(element: string, { added, modified, removed }: Changes): void {
    this.#added = withChild(this.#added, element, added);
    this.#modified = withChild(this.#modified, element, modified);
    this.#removed = withChild(this.#removed, element, removed);
  }

  changes(added: boolean, removed: boolean): Changes {
    return {
      added: makeNode(added, this.#added),
      modified: makeNode(false, this.#modified),
      removed: makeNode(removed, this.#removed),
    };
  }
}

type Children = Record<string, FieldSet> | undefined;

function withChild(children: Children, element: string, node: FieldSet | undefined): Children {
  if (node === undefined) return children;
  const more = children ?? {};
  more[element] = node;
  return more;
}

function compareFields(old: JsonObject, now: JsonObject, shape: Shape, added = false, removed = false): Changes {
  const parts = new Parts();
  for (const name in now) {
    const before = own(old, name);
    const after = now[name];
    // Equal lists are skipped first, because building their elements' keys costs more than a deep comparison.
    if (before === after || (Array.isArray(after) && equalJson(before, after))) continue;
    const { element, shape: child, always } = fieldOf(shape, name);
    const changes = compareValue(added || before !== undefined ? before : always, after, child);
    if (changes !== undefined) parts.add(element, changes);
  }
  for (const name in old) {
    if (own(now, name) !== undefined || old[name] === undefined) continue;
    const { element, shape: child, always } = fieldOf(shape, name);
    const changes = compareValue(old[name], removed ? undefined : always, child);
    if (changes !== undefined) parts.add(element, changes);
  }
  return parts.changes(added, removed);
}

const isVacant = (value: unknown) =>
  value === undefined || value === null || (typeof value === 'object' && Object.keys(value).length === 0);

function compareValue(old: unknown, now: unknown, shape: Shape): Changes | undefined {
  if (old === undefined && now === undefined) return undefined;
  const added = old === undefined;
  const removed = now === undefined;
  const vacant = isVacant(old) && isVacant(now);
  if (!vacant && (shape.kind === 'struct' || shape.kind === 'map' || shape.kind === 'deduced')) {
    if (isObject(old ?? {}) && isObject(now ?? {})) {
      return compareFields((old ?? {}) as JsonObject, (now ?? {}) as JsonObject, shape, added, removed);
    }
  }
  if (!vacant && (shape.kind === 'keyed' || shape.kind === 'set')) {
    if (Array.isArray(old ?? []) && Array.isArray(now ?? [])) {
      const before = elementsOf((old ?? []) as unknown[], shape);
      const after = elementsOf((now ?? []) as unknown[], shape);
      if (before !== undefined && after !== undefined) return compareElements(before, after, shape, added, removed);
    }
  }
  if (added) return { added: emptySet };
  if (removed) return { removed: emptySet };
  return equalJson(old, now) ? undefined : { modified: emptySet };
}

function compareElements(
  before: ReadonlyMap<string, readonly unknown[]>,
  after: ReadonlyMap<string, readonly unknown[]>,
  shape: ListShape,
  added: boolean,
  removed: boolean,
): Changes {
  const element: Shape = shape.kind === 'keyed' ? shape.element : { kind: 'leaf' };
  const parts = new Parts();
  const compare = (key: string, old: readonly unknown[] = [], now: readonly unknown[] = []): void => {
    if (equalJson(old, now)) return;
    const single = (items: readonly unknown[]) => (items.length === 1 ? items[0] : undefined);
    const repeated = (items: readonly unknown[]) => (items.length > 1 ? items : undefined);
    parts.add(key, compareValue(single(old), single(now), element) ?? nothing);
    parts.add(key, compareValue(repeated(old), repeated(now), { kind: 'leaf' }) ?? nothing);
  };
  for (const [key, items] of after) compare(key, before.get(key), items);
  for (const [key, items] of before) if (!after.has(key)) compare(key, items);
  return parts.changes(added, removed);
}

/** How sets of fields name an element of a list; undefined when it has no key. */
export function elementOf(item: unknown, shape: ListShape): string | undefined {
  if (shape.kind === 'set') return `v:${stringifyExact(item)}`;
  return isObject(item) ? keyElement(shape, item) : undefined;
}

/**
 * The elements of a list by their names, undefined when one has none. Plain writes may repeat a key, as with two variables of one name: those
 * are owned as a whole.
 */
export function elementsOf(list: readonly unknown[], shape: ListShape): Map<string, unknown[]> | undefined {
  const elements = new Map<string, unknown[]>();
  for (const item of list) {
    const element = elementOf(item, shape);
    if (element === undefined) return undefined;
    const same = elements.get(element);
    if (same === undefined) elements.set(element, [item]);
    else same.push(item);
  }
  return elements;
}
