import { ApiError, apiError } from '../../apimachinery/api-error.ts';
import { decodeObject } from '../../apimachinery/codec/decode.ts';
import { type Shape, shapeOfSchemaName } from '../../apimachinery/codec/value-shape.ts';
import type { JsonObject } from '../../apimachinery/json-value.ts';
import type { KubernetesObject } from '../../apimachinery/resource.ts';
import { mergeApplied, pruneUnowned } from './apply-merge.ts';
import {
  difference,
  emptySet,
  type FieldSet,
  intersection,
  isEmptySet,
  pathsOf,
  union,
  unionOfAll,
} from './field-set.ts';
import { fieldsAppliedByClient, kubectlManager, updateLastApplied } from './last-applied.ts';
import { unmanagedFields } from './managed-fields.ts';
import {
  decodeManagers,
  encodeManagers,
  identify,
  type Manager,
  managerOf,
  stamp,
  takeFromOthers,
  withManagedFields,
} from './managers.ts';
import { compareObjects, fieldsOf } from './owned-fields.ts';
import type { ResetFields } from './reset-fields.ts';
import { withoutReset } from './reset-fields.ts';
import { refuseUndeclared, TypedPatchError, typedPatchFailure } from './typed-patch.ts';

export interface ApplyRequest<T extends KubernetesObject> {
  /** Undefined: the apply creates the object. Never changed. */
  readonly live: T | undefined;
  /** The parsed body: what the applier wants, and nothing else. Never changed. */
  readonly config: T;
  /** The configuration before the path's name was put in; refusals name what was sent (default `config`). */
  readonly sent?: T;
  /** The object's schema in `kubernetes-api.json`, or the name of a custom resource's. */
  readonly definition: string;
  readonly manager: string;
  readonly subresource: string;
  /** The fields that this resource or subresource does not write. */
  readonly reset: ResetFields;
  readonly apiVersion: string;
  /** Take over fields that others own. */
  readonly force: boolean;
  readonly now: Date;
}

/**
 * Server-side apply: the live object with the configuration merged in, what the applier no longer names taken out, and
 * `metadata.managedFields` brought up to date. The result shares only sets of fields with its arguments.
 *
 * Throws the 409 that lists every field of which another manager holds another value, unless `force` is set; BadRequest
 * for a configuration that carries managed fields; what upstream answers to fields that the schema does not have, and
 * to list entries without keys.
 */
export function applyServerSide<T extends KubernetesObject>(request: ApplyRequest<T>): T {
  const { live, definition, manager: name, subresource, reset, apiVersion, force, now } = request;
  if ((request.config.metadata?.managedFields ?? null) !== null) {
    throw apiError('BadRequest', 'metadata.managedFields must be nil');
  }
  const shape = shapeOfSchemaName(definition);
  const { config, fields } = typedPatch(request.config, request.sent ?? request.config, definition, shape);
  const managers = decodeManagers(live?.metadata?.managedFields);
  adoptUnmanaged(managers, request);
  const identity = { name, operation: 'Apply' as const, apiVersion, subresource };
  const id = identify(identity);
  const last = managers.get(id)?.fields ?? emptySet;
  const wanted = withoutReset(difference(fields, unmanagedFields), reset);

  const before = withManagedFields(live ?? {}, undefined) as JsonObject;
  const merged = mergeApplied(before, config, shape) as JsonObject;
  // With the name, which nobody owns but every configuration has: the metadata stays when its last label goes.
  const owned = unionOfAll([
    fields,
    ...[...managers].filter(([other]) => other !== id).map(([, manager]) => manager.fields),
  ]);
  pruneUnowned(merged, last, owned, shape, config);

  const comparison = compareObjects(before, merged, shape);
  // Fields that this endpoint does not write cause no conflict, even if the applied configuration sets them.
  const touched = withoutReset(union(comparison.added, comparison.modified), reset);
  const removed = withoutReset(comparison.removed, reset);
  const isKubectl = name === kubectlManager;
  if (!force)
    refuseConflicts(managers, id, isKubectl ? difference(touched, fieldsAppliedByClient(before, shape)) : touched);
  if (isKubectl) updateLastApplied(merged, request.sent ?? request.config);
  takeFromOthers(managers, id, union(touched, removed));
  const time = Object.values(comparison).every(isEmptySet) ? managers.get(id)?.time : stamp(now, subresource);
  if (isEmptySet(wanted)) managers.delete(id);
  else managers.set(id, managerOf(identity, time, wanted));
  merged['metadata'] ??= {};
  const metadata = merged['metadata'] as JsonObject;
  metadata['managedFields'] = encodeManagers(managers);
  return merged as unknown as T;
}

/** Gives the existing fields of an object without managed fields to a placeholder manager. */
function adoptUnmanaged(
  managers: Map<string, Manager>,
  { live, definition, subresource, reset, now }: ApplyRequest<KubernetesObject>,
): void {
  if (live === undefined || managers.size > 0) return;
  const shape = shapeOfSchemaName(definition);
  const { added } = compareObjects({}, live as JsonObject, shape);
  const fields = withoutReset(difference(added, unmanagedFields), reset);
  if (isEmptySet(fields)) return;
  const manager: Manager = {
    name: 'before-first-apply',
    operation: 'Update',
    apiVersion: live.apiVersion ?? '',
    subresource,
    time: stamp(now, subresource),
    fields,
  };
  managers.set(identify(manager), manager);
}

function managerText({ name, operation, apiVersion, subresource }: Manager): string {
  const who =
    subresource === ''
      ? JSON.stringify(name)
      : `${JSON.stringify(name)} with subresource ${JSON.stringify(subresource)}`;
  return operation === 'Update' ? `${who} using ${apiVersion}` : who;
}

function refuseConflicts(managers: ReadonlyMap<string, Manager>, id: string, touched: FieldSet): void {
  const conflicts = [...managers]
    .filter(([other]) => other !== id)
    .flatMap(([, manager]) => {
      const paths = pathsOf(intersection(manager.fields, touched));
      return paths.length === 0 ? [] : [{ who: managerText(manager), paths }];
    })
    .sort((left, right) => (left.who < right.who ? -1 : 1));
  const count = conflicts.reduce((sum, { paths }) => sum + paths.length, 0);
  if (count === 0) return;
  const [first] = conflicts;
  const message =
    count === 1
      ? `Apply failed with 1 conflict: conflict with ${first!.who}: ${first!.paths[0]}`
      : `Apply failed with ${count} conflicts: ${conflicts
          .flatMap(({ who, paths }) => [`conflicts with ${who}:`, ...paths.map((path) => `- ${path}`)])
          .join('\n')}`;
  const causes = conflicts.flatMap(({ who, paths }) =>
    paths.map((field) => ({ reason: 'FieldManagerConflict', message: `conflict with ${who}`, field })),
  );
  throw new ApiError({
    kind: 'Status',
    apiVersion: 'v1',
    metadata: {},
    status: 'Failure',
    message,
    reason: 'Conflict',
    details: { causes },
    code: 409,
  });
}

/**
 * The configuration, with quantities and times in the form they are stored in (another spelling of a value is no other
 * value), and the fields that it names.
 */
function typedPatch(whole: KubernetesObject, sent: KubernetesObject, definition: string, shape: Shape) {
  const value = whole as unknown as JsonObject;
  try {
    const { object: config, unknownFields } = decodeObject<JsonObject>(definition, value, true);
    refuseUndeclared(value, shape, unknownFields);
    return { config, fields: fieldsOf(config, shape) };
  } catch (error) {
    if (error instanceof TypedPatchError) throw typedPatchFailure(sent, error.message);
    throw error;
  }
}
