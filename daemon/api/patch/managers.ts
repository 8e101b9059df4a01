import type { KubernetesObject } from '../../apimachinery/resource.ts';
import { formatTime } from '../../apimachinery/time.ts';
import type { ManagedFieldsEntry } from '../../apimachinery/types/meta-v1.ts';
import { difference, emptySet, type FieldSet, isEmptySet, sortedSet, unionOfAll } from './field-set.ts';

/** A field manager: an owner of some of an object's fields. */
export interface Manager {
  readonly name: string;
  readonly operation: 'Apply' | 'Update';
  readonly apiVersion: string;
  readonly subresource: string;
  time: string | undefined;
  fields: FieldSet;
  /** The stored entry that it was read from, which is written again for as long as it is true. */
  readonly stored?: ManagedFieldsEntry | undefined;
}

export type ManagerIdentity = Pick<Manager, 'name' | 'operation' | 'apiVersion' | 'subresource'>;

/** More updaters than this and the oldest are folded into one. */
const mostUpdaters = 10;
const ancientChanges = 'ancient-changes';

/** An applier is the same whatever version it applies in; an updater is not. */
export function identify({ name, operation, apiVersion, subresource }: ManagerIdentity): string {
  return `${name}\n${operation}\n${operation === 'Apply' ? '' : apiVersion}\n${subresource}`;
}

export function decodeManagers(
  entries: readonly ManagedFieldsEntry[] | undefined,
  areStored = false,
): Map<string, Manager> {
  const managers = new Map<string, Manager>();
  for (const entry of entries ?? []) {
    if (entry.operation !== 'Apply' && entry.operation !== 'Update') continue;
    const manager: Manager = {
      name: entry.manager ?? '',
      operation: entry.operation,
      apiVersion: entry.apiVersion ?? '',
      subresource: entry.subresource ?? '',
      time: entry.time,
      fields: (entry.fieldsV1 ?? emptySet) as unknown as FieldSet,
      stored: areStored ? entry : undefined,
    };
    managers.set(identify(manager), manager);
  }
  return managers;
}

export function encodeManagers(managers: ReadonlyMap<string, Manager>): ManagedFieldsEntry[] {
  return [...managers.values()].sort(compareManagers).map(encodeEntry);
}

export function encodeEntry({
  name,
  operation,
  apiVersion,
  subresource,
  time,
  fields,
  stored,
}: Manager): ManagedFieldsEntry {
  if (stored !== undefined && stored.fieldsV1 === fields && stored.time === time) return stored;
  const entry: ManagedFieldsEntry = { manager: name, operation, apiVersion };
  if (time !== undefined) entry.time = time;
  entry.fieldsType = 'FieldsV1';
  entry.fieldsV1 = sortedSet(fields);
  if (subresource !== '') entry.subresource = subresource;
  return entry;
}

const compareTexts = (left = '', right = '') => (left === right ? 0 : left < right ? -1 : 1);

function compareManagers(left: Manager, right: Manager): number {
  return (
    compareTexts(left.operation, right.operation) ||
    compareTexts(left.time, right.time) ||
    compareTexts(left.name, right.name) ||
    compareTexts(left.apiVersion, right.apiVersion) ||
    compareTexts(left.subresource, right.subresource)
  );
}

/** Field by field, which is faster than `{ ...identity, time, fields }`. */
export function managerOf(
  { name, operation, apiVersion, subresource }: ManagerIdentity,
  time: string | undefined,
  fields: FieldSet,
): Manager {
  return { name, operation, apiVersion, subresource, time, fields };
}

/** Takes fields from all managers but `except`; one left with nothing is gone. */
export function takeFromOthers(managers: Map<string, Manager>, except: string, fields: FieldSet): void {
  if (isEmptySet(fields)) return;
  for (const [id, manager] of managers) {
    if (id === except) continue;
    manager.fields = difference(manager.fields, fields);
    if (isEmptySet(manager.fields)) managers.delete(id);
  }
}

/** Folds the oldest updaters of the object itself into one, so that their number stays bounded. */
export function capUpdaters(managers: Map<string, Manager>): void {
  if (managers.size <= mostUpdaters) return;
  const updaters = [...managers].filter(
    ([, { operation, subresource }]) => operation === 'Update' && subresource === '',
  );
  if (updaters.length <= mostUpdaters) return;
  updaters.sort(([, left], [, right]) => ((left.time ?? '') < (right.time ?? '') ? -1 : 1));
  const folded = updaters.slice(0, updaters.length - mostUpdaters + 1);
  const { apiVersion, time } = folded.at(-1)![1];
  const ancient: Manager = {
    name: ancientChanges,
    operation: 'Update',
    apiVersion,
    subresource: '',
    time,
    fields: unionOfAll(folded.map(([, manager]) => manager.fields)),
  };
  for (const [id] of folded) managers.delete(id);
  managers.set(identify(ancient), ancient);
}

/** When a manager has last changed something; of a write through `scale` that is not kept. */
export function stamp(now: Date, subresource: string): string | undefined {
  return subresource === 'scale' ? undefined : formatTime(now);
}

/** An object like this one with other managers, or none. All else is shared. */
export function withManagedFields(
  object: KubernetesObject,
  managedFields: ManagedFieldsEntry[] | undefined,
): KubernetesObject {
  if (object.metadata?.managedFields === managedFields) return object;
  const copy = { ...object };
  copy.metadata = { ...object.metadata };
  copy.metadata.managedFields = managedFields;
  return copy;
}
