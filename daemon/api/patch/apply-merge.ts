import { fieldOf, type ListShape, type Shape } from '../../apimachinery/codec/value-shape.ts';
import { copyJson, isObject, type JsonObject } from '../../apimachinery/json-value.ts';
import { own } from '../../lib/own-keys.ts';
import { emptySet, type FieldSet, isMember } from './field-set.ts';
import { elementOf, elementsOf, hasFields } from './owned-fields.ts';

/** The live object with an applied configuration laid over it. Shares nothing with either. */
export function mergeApplied(live: unknown, config: unknown, shape: Shape): unknown {
  return merge(copyJson(live), config, shape);
}

function hasParts(value: unknown, { kind }: Shape): boolean {
  if (Array.isArray(value)) return (kind === 'keyed' || kind === 'set') && value.length > 0;
  return isObject(value) && kind !== 'leaf' && Object.keys(value).length > 0;
}

/** `live` is given away. */
function merge(live: unknown, config: unknown, shape: Shape): unknown {
  // Null replaces a value that has one owner. Of a value whose parts have owners it names no part, so the parts that the applier
  // had are pruned afterwards, and those of others stay.
  if (config === null && hasParts(live, shape)) return live;
  if (isObject(config) && isObject(live) && shape.kind !== 'leaf') {
    for (const name in config) live[name] = merge(own(live, name), config[name], fieldOf(shape, name).shape);
    return live;
  }
  if (Array.isArray(config) && Array.isArray(live) && (shape.kind === 'keyed' || shape.kind === 'set')) {
    return mergeLists(live, config, shape);
  }
  return copyJson(config);
}

/** Applied elements keep their order. Those of others stay where they are, ahead of new ones (structured-merge-diff's order). */
function mergeLists(live: readonly unknown[], config: readonly unknown[], shape: ListShape): unknown[] {
  const before = elementsOf(live, shape);
  const applied = elementsOf(config, shape);
  if (before === undefined || applied === undefined) return copyJson([...config]);
  const element: Shape = shape.kind === 'keyed' ? shape.element : { kind: 'leaf' };
  const liveKeys = live.map((item) => elementOf(item, shape)!);
  const shared = [...applied.keys()].filter((key) => before.has(key)).reverse();
  const merged: unknown[] = [];
  let at = 0;
  const keepOthersUpTo = (key: string | undefined) => {
    for (; at < live.length && liveKeys[at] !== key; at++) if (!applied.has(liveKeys[at]!)) merged.push(live[at]);
  };
  for (const [key, [item]] of applied) {
    keepOthersUpTo(shared.at(-1));
    const same = before.get(key);
    if (same !== undefined) shared.pop();
    merged.push(merge(same?.length === 1 ? same[0] : undefined, item, element));
  }
  keepOthersUpTo(undefined);
  return merged;
}

/**
 * Takes from `value`, in place, what an applier owned (`last`) and neither it nor anyone else owns any more (`owned`, of
 * all managers and the new configuration). An entry of a list or a map goes when nobody owns the entry itself, a field when nobody
 * owns anything in it.
 *
 * A map or list that is still owned but has lost its last part becomes null. So `emptyDir: null` takes a volume's source away, and
 * no empty object is left to fail for its required fields. `config` is the new configuration at the same place.
 */
export function pruneUnowned(value: JsonObject, last: FieldSet, owned: FieldSet, shape: Shape, config: unknown): void {
  for (const element in last) {
    const lastNode = last[element]!;
    if (!element.startsWith('f:')) continue;
    const name = element.slice(2);
    const current = own(value, name);
    if (current === undefined) continue;

    const ownedNode = owned[element];
    const { shape: child } = fieldOf(shape, name);
    const isEntry = shape.kind !== 'struct' || !shape.fields.has(name);
    const isOwnable = hasFields(current, child);
    if (isEntry ? isMember(lastNode) && !isMember(ownedNode) : ownedNode === undefined && isOwnable) {
      delete value[name];
      continue;
    }
    if (!hasParts(current, child)) continue;

    const applied = isObject(config) ? own(config, name) : undefined;
    if (isObject(current)) pruneUnowned(current, lastNode, ownedNode ?? emptySet, child, applied);
    else value[name] = pruneList(current as unknown[], lastNode, ownedNode ?? emptySet, child as ListShape, applied);
    if (!hasParts(value[name], child) && (applied === null || !child.refusesNull)) value[name] = null;
    // Only empty lists are left in it.
    else if (!isEntry && isOwnable && isObject(current) && !hasFields(current, child)) delete value[name];
  }
}

function pruneList(list: unknown[], last: FieldSet, owned: FieldSet, shape: ListShape, config: unknown): unknown[] {
  const applied = Array.isArray(config) ? elementsOf(config, shape) : undefined;
  return list.filter((item) => {
    const key = elementOf(item, shape) ?? '';
    const [lastNode, ownedNode] = [last[key], owned[key]];
    if (lastNode === undefined) return true;
    if (isMember(lastNode) && !isMember(ownedNode)) return false;
    if (isObject(item) && shape.kind === 'keyed')
      pruneUnowned(item, lastNode, ownedNode ?? emptySet, shape.element, applied?.get(key)?.[0]);
    return true;
  });
}
