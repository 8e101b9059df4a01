import { isCustomSchema } from '../../apimachinery/codec/custom-schemas.ts';
import { type FieldMatcher, FieldSelectorError, parseFieldSelector } from '../../apimachinery/field-selector.ts';
import { LabelMatcher, type Labels, parseLabelSelector, SelectorError } from '../../apimachinery/label-selector.ts';
import { isServerRole, nodeLabelFor } from '../../apimachinery/node-roles.ts';
import type { ResourceDescriptor } from '../resources/resource-descriptor.ts';
import { badRequest } from '../status-errors.ts';
import type { CacheEvent } from '../watchcache/resource-cache.ts';
import { parseShard, type Shard } from './shard.ts';
import type { StoredObject } from './stored-object.ts';

/** Which objects of a resource a list or watch is about. */
export interface Selection {
  readonly row: ResourceDescriptor;
  /** Empty: all namespaces. */
  readonly namespace: string;
  readonly labels: LabelMatcher | undefined;
  readonly fields: FieldMatcher | undefined;
  readonly shard: Shard | undefined;
  /** The one name that can match, when the field selector demands it. */
  readonly name: string | undefined;
  /** Equal selections have equal ids. */
  readonly id: string;
}

const supportedFields = new WeakMap<ResourceDescriptor, ReadonlySet<string>>();

function fieldsOf(row: ResourceDescriptor): ReadonlySet<string> {
  let fields = supportedFields.get(row);
  if (fields === undefined) {
    // Which fields there are does not depend on the object: an empty one of the kind names them all.
    const empty: object = { metadata: {}, spec: {}, status: {} };
    fields = new Set(['metadata.name', 'metadata.namespace', ...Object.keys(row.selectableFields?.(empty) ?? {})]);
    supportedFields.set(row, fields);
  }
  return fields;
}

/** Selects nodes as the scheduler does, by k3s's role labels too. */
class NodeRoleMatcher extends LabelMatcher {
  override matches(labels: Labels | undefined): boolean {
    return this.requirements.every((requirement) => {
      const value = nodeLabelFor(labels, requirement.key, requirement.values);
      return new LabelMatcher([requirement]).matches(value === undefined ? {} : { [requirement.key]: value });
    });
  }
}

/** Parses the selectors of a list or watch. Fails with 400 in Kubernetes' words. */
export function selectionOf(
  row: ResourceDescriptor,
  options: {
    readonly namespace?: string;
    readonly labelSelector?: string;
    readonly fieldSelector?: string;
    readonly shardSelector?: string;
  },
): Selection {
  const namespace = options.namespace ?? '';
  let labels: LabelMatcher | undefined;
  let fields: FieldMatcher | undefined;
  try {
    if (options.labelSelector) labels = parseLabelSelector(options.labelSelector);
    if (options.fieldSelector) fields = parseFieldSelector(options.fieldSelector);
  } catch (error) {
    if (error instanceof SelectorError || error instanceof FieldSelectorError) throw badRequest(error.message);
    throw error;
  }
  if (labels?.isEverything) labels = undefined;
  const isOfNodes = row.handle.group === '' && row.handle.resource === 'nodes';
  if (isOfNodes && labels?.requirements.some(({ key }) => isServerRole(key)))
    labels = new NodeRoleMatcher(labels.requirements);
  if (fields?.isEverything) fields = undefined;
  for (const requirement of fields?.requirements ?? []) {
    if (!fieldsOf(row).has(requirement.field)) {
      throw badRequest(
        row.selectableFields === undefined && !isCustomSchema(row.handle.definition)
          ? `"${requirement.field}" is not a known field selector: only "metadata.name", "metadata.namespace"`
          : row.storage === 'jobs'
            ? `field label "${requirement.field}" not supported for Job`
            : `field label not supported: ${requirement.field}`,
      );
    }
  }
  const shard = options.shardSelector ? parseShard(options.shardSelector) : undefined;
  // The shard comes before the fields, whose values may hold a newline.
  const id = `${namespace}\n${labels?.toString() ?? ''}\n${shard?.selector ?? ''}\n${fields?.toString() ?? ''}`;
  return { row, namespace, labels, fields, shard, name: fields?.exact('metadata.name'), id };
}

export function hasSelectors({ labels, fields, shard }: Selection): boolean {
  return labels !== undefined || fields !== undefined || shard !== undefined;
}

/** Selectors look at the object as it is shown: where a webhook makes that of it, it has to be asked first. */
export function looksAtConverted(selection: Selection): boolean {
  return selection.row.convert !== undefined && hasSelectors(selection);
}

/** Widens a selection to every object that could match after conversion to another version. */
export function beforeConversion(selection: Selection): Selection {
  const { namespace, name } = selection;
  const id = `${namespace}\n\n\n${name === undefined ? '' : `metadata.name=${name}`}`;
  return { ...selection, labels: undefined, fields: undefined, shard: undefined, id };
}

/** Whether an object of that namespace and name is selected, as far as those tell. */
export function maySelect(selection: Selection, object: Pick<StoredObject, 'namespace' | 'name'>): boolean {
  if (selection.namespace !== '' && object.namespace !== selection.namespace) return false;
  return selection.name === undefined || object.name === selection.name;
}

/** Whether a stored object (of the stored version) is selected. */
export function selects(selection: Selection, stored: StoredObject): boolean {
  if (!maySelect(selection, stored) || selection.shard?.holds(stored) === false) return false;
  const { row, labels: wantedLabels, fields: wantedFields } = selection;
  if (wantedLabels === undefined && wantedFields === undefined) return true;
  const { labels, fields } = stored.viewAs(row).selectableBy(row);
  return wantedLabels?.matches(labels) !== false && wantedFields?.matches(fields) !== false;
}

/** A change as one selection sees it. */
export interface SelectedEvent {
  readonly type: 'ADDED' | 'MODIFIED' | 'DELETED';
  /** In the version of the selection's row. */
  readonly object: StoredObject;
  /** The object before the change, for watchers whose selector applies after conversion. */
  readonly previous?: StoredObject;
}

/** An object that begins to match was ADDED for this watcher, one that ceases to match DELETED. */
export function selectEvent(
  selection: Selection,
  event: Omit<CacheEvent, 'time' | 'bytes'>,
): SelectedEvent | undefined {
  const { row } = selection;
  if (!hasSelectors(selection)) {
    if (selection.namespace !== '' && event.object.namespace !== selection.namespace) return undefined;
    if (selection.name !== undefined && event.object.name !== selection.name) return undefined;
    const selected = { type: event.type, object: event.object.viewAs(row) };
    return row.convert === undefined || event.previous === undefined
      ? selected
      : { ...selected, previous: event.previous };
  }
  const now = event.type !== 'DELETED' && selects(selection, event.object);
  const before = event.previous !== undefined && selects(selection, event.previous);
  if (now) return { type: before ? 'MODIFIED' : 'ADDED', object: event.object.viewAs(row) };
  if (!before) return undefined;
  // The last state that matched, at the revision of the change.
  const last =
    event.type === 'DELETED' && row.convert === undefined ? event.object : event.previous!.withRevision(event.revision);
  return { type: 'DELETED', object: last.viewAs(row) };
}
