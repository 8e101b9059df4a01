import type { KubernetesObject } from '../../apimachinery/resource.ts';
import type { Status } from '../../apimachinery/types/meta-v1.ts';
import type { AdmissionChain } from '../admission/admission.ts';
import type { FieldError, ResourceDescriptor } from '../resources/resource-descriptor.ts';
import { conflict, invalid, modified, notFound, successStatus } from '../status-errors.ts';
import { UnreadableObject } from '../watchcache/unreadable-object.ts';
import type { Contender, Contention } from './contention.ts';
import { type DeleteRequest, isOver, planDeletion, unsafeOption, unsafeOptionProblem } from './deletion-plan.ts';
import type { ObjectStore } from './object-store.ts';
import { cacheKey, type StoredObject, viewOf } from './stored-object.ts';
import type { WriteParts } from './write-parts.ts';
import { dryRunResult, type WriteRequest } from './write-request.ts';

/** The object as it is left or was, or the Status that says it is gone. */
export type Deleted = { readonly object: StoredObject; readonly gone: boolean } | { readonly status: Status };

/** DELETE: `rest.BeforeDelete` and the finalizer handling of Kubernetes' generic store. */
export class Deletion {
  readonly #objects: ObjectStore;
  readonly #admission: AdmissionChain;
  readonly #contention: Contention;

  constructor({ objects, admission, contention }: WriteParts) {
    this.#contention = contention;
    this.#objects = objects;
    this.#admission = admission;
  }

  /** `isCacheFresh`: the cache has caught up with the store since the request began, so the store need not be read. */
  async delete(
    row: ResourceDescriptor,
    namespace: string,
    name: string,
    options: DeleteRequest,
    write: WriteRequest,
    isCacheFresh = false,
  ): Promise<Deleted> {
    const problems = deleteProblems(options);
    if (problems.length > 0) throw invalid({ group: 'meta.k8s.io', kind: 'DeleteOptions' }, '', problems);
    const contender = this.#contention.enter(row, cacheKey(namespace, name));
    try {
      return await this.#untilDeleted(row, namespace, name, options, write, contender, isCacheFresh);
    } finally {
      contender.leave();
    }
  }

  async #untilDeleted(
    row: ResourceDescriptor,
    namespace: string,
    name: string,
    options: DeleteRequest,
    write: WriteRequest,
    contender: Contender,
    isCacheFresh: boolean,
  ): Promise<Deleted> {
    const key = cacheKey(namespace, name);
    const afterLosing = async (newer: StoredObject | undefined) =>
      (await contender.turn()) ? this.#objects.current(row, key) : newer;
    let current = (isCacheFresh ? this.#objects.cached(row, key) : undefined) ?? (await this.#objects.find(row, key));
    if (current instanceof UnreadableObject) return this.#deleteUnreadable(row, current, options, write);
    if (current !== undefined && options[unsafeOption] === true) {
      throw conflict(row.handle, name, 'unsafe deletion is not allowed because the object is decodable from storage');
    }

    /** The object as this request marked it for deletion. If another writer then removes it, this request has succeeded too. */
    let marked: StoredObject | undefined;
    for (;;) {
      if (current === undefined) {
        if (marked !== undefined) return this.#gone(row, marked);
        throw notFound(row.handle, name);
      }
      const view = await viewOf(current, row);
      const old = view.borrow();
      // The mark has changed the version that was asked for.
      if (marked === undefined) checkPreconditions(row, name, old, options.preconditions);
      // Someone else has removed the marked object, and this is its successor.
      else if (old.metadata?.uid !== marked.object.metadata?.uid) return this.#gone(row, marked);
      // After the preconditions: a kubelet learns by a conflict that its pod has a successor on another node.
      this.#admission.screen({ operation: 'DELETE', row, name, identity: write.identity, old });
      const plan = planDeletion(row, old, options);
      if (plan === 'pending') return { object: view, gone: false };
      const admission = {
        operation: 'DELETE' as const,
        row,
        namespace,
        name,
        subresource: '',
        old,
        identity: write.identity,
        dryRun: write.dryRun,
        warn: write.warn,
        options,
        ...(write.notes && { notes: write.notes }),
      };
      if (write.isAdmitted !== true) {
        await this.#admission.admit(admission);
        await this.#admission.validate(admission);
      }
      if (plan === 'unchanged') return { object: view, gone: false };
      if (plan !== 'remove') {
        const gone = isOver(plan);
        if (write.dryRun) return { object: dryRunResult(row, key, view.revision, plan), gone };
        const result = await this.#objects.replace(row, current, plan, undefined, write, old);
        if ('written' in result) {
          if (!gone) return { object: result.written, gone };
          current = result.written;
          marked = current;
          continue;
        }
        current = await afterLosing(result.newer);
        continue;
      }
      if (write.dryRun) return this.#gone(row, view);
      const result = await this.#objects.remove(current, write);
      if ('revision' in result) return this.#gone(row, view, result.revision, old);
      current = await afterLosing(result.newer);
    }
  }

  /** At once, without finalizers or a grace period: they cannot be read. Nor can a precondition be checked. */
  async #deleteUnreadable(
    row: ResourceDescriptor,
    unreadable: UnreadableObject,
    options: DeleteRequest,
    write: WriteRequest,
  ): Promise<Deleted> {
    const { uid, resourceVersion } = options.preconditions ?? {};
    const needsObject =
      Boolean(uid || resourceVersion || options.orphanDependents) || options.propagationPolicy === 'Orphan';
    if (write.deletesUnreadable !== true || needsObject) throw unreadable.error();
    const { namespace, name } = unreadable;
    const stored = unreadable.nameOnly();
    const { identity, dryRun, warn, notes } = write;
    const target = { row, namespace, name, subresource: '', old: stored.object };
    const admission = { ...target, operation: 'DELETE' as const, identity, dryRun, warn, notes, options };
    if (options[unsafeOption] !== true) {
      await this.#admission.admit(admission);
      await this.#admission.validate(admission);
    }

    const result = dryRun ? { revision: stored.revision } : await this.#objects.remove(stored, write);
    if ('newer' in result) throw modified(row.handle, name);
    return { status: successStatus(row.handle, name, undefined, result.revision) };
  }

  #gone(row: ResourceDescriptor, object: StoredObject, revision?: number, decoded?: KubernetesObject): Deleted {
    if (row.returnsDeleted)
      return { object: revision === undefined ? object : object.withRevision(revision), gone: true };
    const uid = (decoded ?? object.peek()).metadata?.uid;
    return { status: successStatus(row.handle, object.name, uid, revision ?? object.revision) };
  }
}

/** Validates the options of a deletion. */
export function deleteProblems(options: DeleteRequest): FieldError[] {
  const { propagationPolicy: policy } = options;
  const problems: FieldError[] = [];
  const field = 'propagationPolicy';
  if (policy !== undefined && options.orphanDependents !== undefined) {
    problems.push({
      type: 'FieldValueInvalid',
      field,
      detail: `Invalid value: ${JSON.stringify(policy)}: orphanDependents and deletionPropagation cannot be both set`,
    });
  }
  if (policy !== undefined && !['Orphan', 'Background', 'Foreground', ''].includes(policy)) {
    problems.push({
      type: 'FieldValueNotSupported',
      field,
      detail: `Unsupported value: ${JSON.stringify(policy)}: supported values: "Foreground", "Background", "Orphan", "nil"`,
    });
  }
  if (options[unsafeOption] === true) {
    for (const other of ['propagationPolicy', 'orphanDependents', 'gracePeriodSeconds', 'preconditions'] as const) {
      if (options[other] !== undefined) problems.push(unsafeOptionProblem(`cannot be set together with .${other}`));
    }
  }
  return problems;
}

function checkPreconditions(
  row: ResourceDescriptor,
  name: string,
  object: KubernetesObject,
  preconditions: DeleteRequest['preconditions'],
): void {
  const { uid, resourceVersion } = preconditions ?? {};
  const metadata = object.metadata!;
  const hasUid = uid === undefined || uid === metadata.uid;
  const hasVersion = resourceVersion === undefined || resourceVersion === metadata.resourceVersion;
  if (hasUid && hasVersion) return;
  if (row.markDeleted !== undefined) {
    const [what, wanted, is] = hasUid
      ? ['ResourceVersion', resourceVersion, metadata.resourceVersion]
      : ['UID', uid, metadata.uid];
    const why = `Precondition failed: ${what} in precondition: ${wanted}, ${what} in object meta: ${is}`;
    throw conflict(row.handle, name, why);
  }
  // Upstream names the kind here, where it names the resource everywhere else.
  const kind = { group: row.handle.group, resource: row.handle.kind };
  if (!hasUid) {
    throw conflict(
      kind,
      name,
      `the UID in the precondition (${uid}) does not match the UID in record (${metadata.uid}). The object might have been deleted and then recreated`,
    );
  }
  throw conflict(
    kind,
    name,
    `the ResourceVersion in the precondition (${resourceVersion}) does not match the ResourceVersion in record (${metadata.resourceVersion}). The object might have been modified`,
  );
}
