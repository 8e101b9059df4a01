import { copyJson } from '../../apimachinery/json-value.ts';
import type { KubernetesObject } from '../../apimachinery/resource.ts';
import { formatTime, parseTime } from '../../apimachinery/time.ts';
import type { FieldError, ResourceDescriptor } from '../resources/resource-descriptor.ts';

export interface DeleteRequest {
  readonly gracePeriodSeconds?: number;
  readonly propagationPolicy?: string;
  readonly orphanDependents?: boolean;
  readonly preconditions?: { readonly uid?: string; readonly resourceVersion?: string };
  /** Deletes only an object that cannot be read, and asks no admission. It needs a verb of its own. */
  readonly ignoreStoreReadErrorWithClusterBreakingPotential?: boolean;
}

export const unsafeOption = 'ignoreStoreReadErrorWithClusterBreakingPotential';

export const unsafeOptionProblem = (why: string, field: string = unsafeOption): FieldError => ({
  type: 'FieldValueInvalid',
  field,
  detail: `Invalid value: true: ${why}`,
});

const orphanFinalizer = 'orphan';
const foregroundFinalizer = 'foregroundDeletion';

/**
 * Plans a deletion: remove the object, leave it, or mark it as terminating. `pending` means that it is already
 * terminating at least as soon as requested, so admission is skipped.
 */
export function planDeletion(
  row: ResourceDescriptor,
  object: KubernetesObject,
  options: DeleteRequest,
): KubernetesObject | 'remove' | 'unchanged' | 'pending' {
  const metadata = object.metadata!;
  const now = new Date();
  const isMarked = metadata.deletionTimestamp !== undefined;
  if (row.markDeleted !== undefined && !isMarked) {
    const next = copyJson(object);
    next.metadata!.deletionTimestamp = formatTime(now);
    row.markDeleted(next, finalizersFor(row, metadata.finalizers ?? [], options));
    return next;
  }
  if (row.isHeld?.(object) === true) return 'pending';

  const requested = options.gracePeriodSeconds === undefined ? undefined : atLeastOne(options.gracePeriodSeconds);
  const left = atLeastOne(metadata.deletionGracePeriodSeconds ?? 0);
  // A deletion that is in flight can only be sped up.
  if (isMarked && left > 0 && (requested ?? left) >= left) return 'pending';
  const finalizers = finalizersFor(row, metadata.finalizers ?? [], options);
  let grace = isMarked ? (left > 0 ? requested! : 0) : (row.gracePeriod?.(object, requested) ?? 0);
  // Watchers of what may take its time see it marked before it is gone, even when it gets no time at all.
  const isShownMarked = row.gracePeriod !== undefined && (!isMarked || left > 0);
  if (grace === 0 && finalizers.length === 0 && !isShownMarked) return 'remove';
  const started = isMarked ? (parseTime(metadata.deletionTimestamp!) ?? now.getTime()) - left * 1000 : now.getTime();
  let end = started + grace * 1000;
  if (grace < left && end < now.getTime()) {
    end = now.getTime();
    // The grace period stays above zero, so that the component that stops the object still learns of the deletion.
    if (grace > 0) grace = 1;
  }
  // Only the metadata changes, so a shallow copy will do, unless the object is converted for the store, which works in place.
  const next = row.stored === undefined ? { ...object, metadata: { ...metadata } } : copyJson(object);
  setFinalizers(next, finalizers);
  next.metadata!.deletionTimestamp = formatTime(new Date(end));
  next.metadata!.deletionGracePeriodSeconds = grace;
  if (!isMarked && (metadata.generation ?? 0) > 0) next.metadata!.generation = metadata.generation! + 1;
  const isSame =
    isMarked &&
    metadata.deletionGracePeriodSeconds === grace &&
    metadata.deletionTimestamp === next.metadata!.deletionTimestamp &&
    (metadata.finalizers ?? []).length === finalizers.length &&
    finalizers.every((finalizer) => metadata.finalizers?.includes(finalizer));
  return isSame ? 'unchanged' : next;
}

/** A negative grace period counts as one second. */
function atLeastOne(seconds: number): number {
  return seconds < 0 ? 1 : seconds;
}

/** Finalizers after the caller's wish for the dependents. */
function finalizersFor(row: ResourceDescriptor, current: readonly string[], options: DeleteRequest): string[] {
  if (row.hasNoDependents === true) return [...current];
  const orphan =
    options.orphanDependents ??
    (options.propagationPolicy === undefined ? undefined : options.propagationPolicy === 'Orphan');
  const foreground = options.propagationPolicy === undefined ? undefined : options.propagationPolicy === 'Foreground';
  const others = current.filter((finalizer) => finalizer !== orphanFinalizer && finalizer !== foregroundFinalizer);
  const isDecided = current.includes(orphanFinalizer) || current.includes(foregroundFinalizer);
  const keepOrphan = orphan ?? (isDecided ? current.includes(orphanFinalizer) : row.orphansByDefault !== undefined);
  const keepForeground =
    orphan === true ? false : (foreground ?? (orphan === undefined && current.includes(foregroundFinalizer)));
  if (keepOrphan) others.push(orphanFinalizer);
  if (keepForeground) others.push(foregroundFinalizer);
  return others;
}

function setFinalizers(object: KubernetesObject, finalizers: string[]): void {
  if (finalizers.length === 0) delete object.metadata!.finalizers;
  else object.metadata!.finalizers = finalizers;
}

/** Whether nothing is left to wait for: an object marked so is removed at once. */
export function isOver({ metadata }: KubernetesObject): boolean {
  return metadata?.deletionGracePeriodSeconds === 0 && (metadata.finalizers ?? []).length === 0;
}
