// The update of an object, for every resource: what Kubernetes' `rest.BeforeUpdate` and generic
// store do. Nothing here branches on the kind. What differs between kinds comes from `row`, the
// resource's descriptor.
//
// An update holds no lock in the store. It is computed from one revision of the object, and stored
// only if the object still has that revision. If another writer was faster, the update is computed
// again, so `compute` and admission can run several times for one request. A lost race alone is no
// conflict for the client. A conflict arises only if the computed object names another
// `resourceVersion` than the current one.
//
// An update that changes nothing writes nothing, unless the object is stored in a former storage
// version. Operators migrate their custom resources with such updates.
import { copyJson, equalJson } from '../../apimachinery/json-value.ts';
import { apiVersionOf, type KubernetesObject } from '../../apimachinery/resource.ts';
import type { AdmissionRequest } from '../admission/admission.ts';
import { keepTimesIfUnchanged } from '../patch/managed-fields.ts';
import type { FieldError, WriteContext } from '../resources/resource-descriptor.ts';
import { invalid, modified, notFound, unexplained } from '../status-errors.ts';
import type { Contender } from './contention.ts';
import {
  changedSystemMetadata,
  dropRepeatedOwners,
  keepSystemMetadata,
  mayBeRemoved,
  metadataChanges,
} from './object-metadata.ts';
import type { Reservation } from './reservations.ts';
import { cacheKey, type StoredObject, viewOf } from './stored-object.ts';
import type { UpdateTarget } from './update-strategy.ts';
import { reusableSpec, specOf, strategyOf } from './update-strategy.ts';
import type { WriteParts } from './write-parts.ts';
import {
  admissionOf,
  type ComputeUpdate,
  dryRunResult,
  ignoreWarning,
  refuseInvalid,
  tracked,
  type WriteRequest,
  writeContext,
} from './write-request.ts';

export class Update {
  readonly #parts: WriteParts;

  constructor(parts: WriteParts) {
    this.#parts = parts;
  }

  /**
   * Returns the stored object. Fails with a timeout if other writers keep winning (see
   * contention.ts).
   */
  async update(target: UpdateTarget, compute: ComputeUpdate, write: WriteRequest): Promise<StoredObject> {
    const key = cacheKey(target.namespace, target.name);
    const contender = this.#parts.contention.enter(target.row, key);
    try {
      return await this.#untilWritten(target, key, compute, write, contender);
    } finally {
      contender.leave();
    }
  }

  /**
   * Stores the object again: in the present storage version and format, and under the present key. Nobody can change it on
   * the way, so neither admission nor validation is asked. If another writer is faster, its write has done the same.
   */
  async rewrite({ row, namespace, name }: UpdateTarget, write: WriteRequest): Promise<StoredObject> {
    const { objects, eventLeases } = this.#parts;
    const current = await objects.current(row, cacheKey(namespace, name));
    if (current === undefined) throw notFound(row.handle, name);

    // Not by way of the request's version, which may lack fields.
    const object = copyJson((await viewOf(current, current.row)).borrow());
    const result = await objects.replace(current.row, current, object, await eventLeases.leaseFor(row), write);
    if ('newer' in result) throw modified(row.handle, name);
    return viewOf(result.written, row);
  }

  /**
   * 1. Start from the cached object, which costs no read of the store but may be stale. `fresh`
   *    says whether `current` is known to have been the newest state during this request.
   * 2. Compute and check the new object.
   * 3. If it is refused, or changes nothing, no write follows that would expose a stale object. So
   *    read the newest state, and begin again if that has another revision.
   * 4. Write the object, or remove it if nothing holds up its deletion any more.
   * 5. If another writer was faster, wait for this request's turn, and begin again.
   */
  async #untilWritten(
    target: UpdateTarget,
    key: string,
    compute: ComputeUpdate,
    write: WriteRequest,
    contender: Contender,
  ): Promise<StoredObject> {
    const { row, name } = target;
    let current = contender.isContended && (await contender.turn()) ? undefined : this.#parts.objects.cached(row, key);
    let fresh = false;
    for (;;) {
      if (current === undefined) {
        if (!fresh) current = await this.#parts.objects.current(row, key);
        fresh = true;
        if (current === undefined) throw notFound(row.handle, name);
      }
      const view = await viewOf(current, row);
      let prepared: { next: KubernetesObject; held: Reservation | undefined } | undefined;
      let old: KubernetesObject;
      try {
        old = view.borrow();
        this.#parts.admission.screen({ operation: 'UPDATE', row, name, identity: write.identity, old });
        prepared = await this.#prepareUpdate(target, old, await compute(old), write);
        if (prepared === undefined && isInFormerVersion(current)) prepared = { next: copyJson(old), held: undefined };
      } catch (error) {
        // A refusal counts only if it was about the newest state.
        if (fresh) throw error;
        const newest = await this.#parts.objects.current(row, key);
        fresh = true;
        if (newest?.revision === current.revision) throw error;
        current = newest;
        continue;
      }
      if (prepared === undefined) {
        if (fresh) return view;
        const newest = await this.#parts.objects.current(row, key);
        fresh = true;
        if (newest?.revision === current.revision) return view;
        current = newest;
        continue;
      }
      const { next, held } = prepared;
      if (write.dryRun) {
        held?.release();
        return dryRunResult(row, key, current.revision, next);
      }
      const replaced = current;
      let newer: StoredObject | undefined;
      const done = await this.#parts.reservations.holding(held, async () => {
        const result = mayBeRemoved(next)
          ? await this.#parts.objects.remove(replaced, write)
          : await this.#parts.objects.replace(
              row,
              replaced,
              next,
              await this.#parts.eventLeases.leaseFor(row),
              write,
              old,
            );
        if ('written' in result) return result.written;
        if ('revision' in result) return dryRunResult(row, key, replaced.revision, next);
        newer = result.newer;
        return replaced;
      });
      if (done !== replaced) return done;
      fresh = !(await contender.turn());
      current = fresh ? newer : undefined;
    }
  }

  /**
   * Returns the object to store, or undefined if nothing changes. Clients can observe the order of
   * the steps:
   *
   * 1. Check the `resourceVersion`.
   * 2. Apply the defaults, and record the managed fields.
   * 3. Run mutating admission.
   * 4. Let the resource's strategy undo what this path may not change, such as the spec in a write
   *    of the status.
   * 5. Reserve what the object needs, such as a Service's addresses. The reservation ends when
   *    the update fails, or when the caches show the stored object.
   * 6. In `#finishUpdate`: set the generation, validate, and run validating admission.
   */
  async #prepareUpdate(
    target: UpdateTarget,
    old: KubernetesObject,
    next: KubernetesObject,
    write: WriteRequest,
  ): Promise<{ next: KubernetesObject; held: Reservation | undefined } | undefined> {
    const { row, namespace, name, subresource } = target;
    const now = new Date();
    const context = writeContext(write, namespace, subresource, now);
    next.metadata ??= {};
    const metadata = next.metadata;
    const oldMetadata = old.metadata!;
    const version = metadata.resourceVersion ?? '';
    if (version === '' || version === '0') {
      if (row.allowUnconditionalUpdate === false && write.operation !== 'Apply') {
        // Upstream names the resource here, not the kind.
        throw invalid({ group: row.handle.group, kind: row.handle.resource }, name, [
          {
            type: 'FieldValueInvalid',
            field: 'metadata.resourceVersion',
            detail: 'Invalid value: 0: must be specified for an update',
          },
        ]);
      }
    } else if (!/^\d+$/.test(version)) {
      throw unexplained(`strconv.ParseUint: parsing ${JSON.stringify(version)}: invalid syntax`);
    } else if (version !== oldMetadata.resourceVersion) {
      throw modified(row.handle, name);
    }
    const { overlooks } = strategyOf(row, subresource);
    const changed = changedSystemMetadata(next, old).filter(
      ({ field }) => !overlooks?.includes(field.slice('metadata.'.length)),
    );
    keepSystemMetadata(next, old);
    if (oldMetadata.managedFields !== undefined) metadata.managedFields ??= oldMetadata.managedFields;
    const spec = reusableSpec(target, old);
    if (spec !== undefined && specOf(next) === spec) row.reusesParts?.defaultStatus?.(next);
    else row.defaults?.(next);
    // Fields that admission or the server changes later get no field manager.
    if (write.isUntracked !== true) this.#parts.track?.(next, old, row, tracked(write, subresource, now));
    const admission = admissionOf('UPDATE', target, next, old, write);
    if (write.isAdmitted !== true) await this.#parts.admission.admit(admission);
    dropRepeatedOwners(next, write.warn, true);
    // Admission may not make another object of it either.
    refuseInvalid(row, metadata.name ?? '', changedSystemMetadata(next, old));
    keepSystemMetadata(next, old);
    // After admission, which may change no more through this path than the writer may.
    strategyOf(row, subresource).prepareForUpdate?.(next, old, context);
    const held = subresource === '' ? this.#parts.reservations.reserve?.(row, next, old) : undefined;
    try {
      return (await this.#finishUpdate(target, old, next, write, context, admission, held, changed))
        ? { next, held }
        : this.#unchanged(held);
    } catch (error) {
      held?.release();
      throw error;
    }
  }

  #unchanged(held: Reservation | undefined): undefined {
    held?.release();
  }

  /** Validates; false when nothing changes. */
  async #finishUpdate(
    { row, name, subresource }: UpdateTarget,
    old: KubernetesObject,
    next: KubernetesObject,
    write: WriteRequest,
    context: WriteContext,
    admission: AdmissionRequest,
    held: Reservation | undefined,
    changed: readonly FieldError[],
  ): Promise<boolean> {
    const metadata = next.metadata!;
    const oldMetadata = old.metadata!;
    const strategy = strategyOf(row, subresource);
    // Where a pod runs is written into its spec, but nobody has asked for it there.
    const isBinding = subresource === 'binding';
    if (row.hasGeneration) {
      const noted =
        row.generationCounts !== undefined &&
        subresource === '' &&
        !equalJson(metadata[row.generationCounts] ?? {}, oldMetadata[row.generationCounts] ?? {});
      const changed = !isBinding && (noted || !equalJson(next, old, row.generationIgnores ?? notSpec));
      const generation = (oldMetadata.generation ?? 0) + (changed ? 1 : 0);
      if (generation > 0) metadata.generation = generation;
    }

    const metadataErrors = [...metadataChanges(next, old), ...changed];
    refuseInvalid(row, name, held?.errors ?? []);
    refuseInvalid(row, name, [
      // Checked for all kinds, and by each kind again: upstream says it twice.
      ...metadataErrors,
      ...metadataErrors,
      ...(strategy.validateUpdate?.(next, old, context) ?? []),
    ]);
    if (write.warn !== ignoreWarning) for (const warning of strategy.warnings?.(next, old) ?? []) write.warn(warning);
    if (write.isAdmitted !== true) await this.#parts.admission.validate(admission);
    keepTimesIfUnchanged(next, old);
    return !equalJson(next, old);
  }
}

/** Only a custom resource with a conversion keeps the version that it was stored in. */
const isInFormerVersion = (stored: StoredObject): boolean =>
  stored.row.convert !== undefined && stored.peek().apiVersion !== apiVersionOf(stored.row.handle);

const notSpec: ReadonlySet<string> = new Set(['metadata', 'status', 'apiVersion', 'kind']);
