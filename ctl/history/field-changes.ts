import { equalJson, isObject, type JsonObject } from '../../daemon/apimachinery/json-value.ts';
import { own } from '../../daemon/lib/own-keys.ts';

/** A field that was added (no `before`), removed (no `after`) or changed. */
export interface FieldChange {
  /** Such as `spec.containers[name=web].image` or `data["nginx.conf"]`. */
  readonly path: string;
  readonly before?: unknown;
  readonly after?: unknown;
}

/** Bookkeeping that changes with other fields, and what the object's name says already. */
const ignored: ReadonlySet<string> = new Set([
  'apiVersion',
  'kind',
  ...['name', 'namespace', 'uid', 'creationTimestamp', 'resourceVersion', 'generation', 'managedFields'].map(
    (field) => `metadata.${field}`,
  ),
  'metadata.annotations["kubectl.kubernetes.io/last-applied-configuration"]',
]);
/** Always compared key by key, so that `ignored` applies inside them. */
const opened: ReadonlySet<string> = new Set(['metadata', 'metadata.annotations']);
/** Fields that identify the items of a list. */
const itemKeys = ['name', 'type', 'uid'];

function fieldPath(parent: string, key: string): string {
  if (!/^[\w-]+$/.test(key)) return `${parent}[${JSON.stringify(key)}]`;
  return parent === '' ? key : `${parent}.${key}`;
}

function itemsBy(key: string, list: readonly unknown[]): Map<unknown, unknown> | undefined {
  if (!list.every((item) => isObject(item) && typeof item[key] === 'string')) return undefined;
  const items = new Map(list.map((item) => [(item as JsonObject)[key], item]));
  return items.size === list.length ? items : undefined;
}

type Pair = readonly [path: string, before: unknown, after: unknown];

/** Pairs the items of two lists; undefined if they are best shown whole. */
function itemPairs(path: string, before: readonly unknown[], after: readonly unknown[]): Pair[] | undefined {
  for (const key of itemKeys) {
    const [old, now] = [itemsBy(key, before), itemsBy(key, after)];
    if (old === undefined || now === undefined) continue;
    const kept = [...old.keys()].filter((name) => now.has(name));
    // Order can matter, as among init containers.
    if ([...now.keys()].filter((name) => old.has(name)).some((name, index) => name !== kept[index])) return undefined;
    const names = [...new Set([...old.keys(), ...now.keys()])];
    return names.map((name) => [`${path}[${key}=${name}]`, old.get(name), now.get(name)]);
  }
  if (before.length !== after.length) return undefined;
  return before.map((item, index) => [`${path}[${index}]`, item, after[index]]);
}

function pairsBelow(path: string, before: unknown, after: unknown): Pair[] | undefined {
  if (Array.isArray(before) && Array.isArray(after)) return itemPairs(path, before, after);
  const [old, now] = opened.has(path) ? [before ?? {}, after ?? {}] : [before, after];
  if (!isObject(old) || !isObject(now)) return undefined;
  return Object.keys({ ...old, ...now }).map((key) => [fieldPath(path, key), own(old, key), own(now, key)]);
}

/** Returns the fields in which two states of an object differ. */
export function fieldChanges(before: unknown, after: unknown, path = ''): FieldChange[] {
  if (ignored.has(path) || equalJson(before, after)) return [];
  const pairs = pairsBelow(path, before, after);
  if (pairs !== undefined) return pairs.flatMap(([below, old, now]) => fieldChanges(old, now, below));
  return [{ path, ...(before === undefined ? {} : { before }), ...(after === undefined ? {} : { after }) }];
}
