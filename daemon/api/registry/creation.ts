import { randomUUID } from 'node:crypto';
import { ApiError, isApiError } from '../../apimachinery/api-error.ts';
import { apiVersionOf, type KubernetesObject } from '../../apimachinery/resource.ts';
import { formatTime } from '../../apimachinery/time.ts';
import { cloneWithFractions } from '../customresources/fractions.ts';
import type { FieldError, ResourceDescriptor } from '../resources/resource-descriptor.ts';
import { alreadyExists, generatedNameTaken, unexplained } from '../status-errors.ts';
import { generatedName } from './generated-name.ts';
import { dropRepeatedOwners, nameMismatch, setNamespace } from './object-metadata.ts';
import { cacheKey, type StoredObject } from './stored-object.ts';
import type { WriteParts } from './write-parts.ts';
import {
  admissionOf,
  dryRunResult,
  ignoreWarning,
  refuseInvalid,
  tracked,
  type WriteRequest,
  writeContext,
} from './write-request.ts';

const generateNameAttempts = 8;

const serversOwn = ['uid', 'creationTimestamp', 'deletionTimestamp', 'deletionGracePeriodSeconds', 'selfLink'] as const;

/** CREATE of every resource: what Kubernetes' `rest.BeforeCreate` and generic store do. */
export class Creation {
  readonly #parts: WriteParts;

  constructor(parts: WriteParts) {
    this.#parts = parts;
  }

  /** Creates `object`, which becomes the registry's own. */
  async create(
    row: ResourceDescriptor,
    namespace: string,
    object: KubernetesObject,
    write: WriteRequest,
    name = '',
  ): Promise<StoredObject> {
    // Objects that the server creates itself come without `apiVersion` and `kind`.
    object.apiVersion = apiVersionOf(row.handle);
    object.kind = row.handle.kind;
    object.metadata ??= {};
    const metadata = object.metadata;
    setNamespace(row, object, namespace);
    if (name !== '' && metadata.name !== name) {
      if (metadata.name !== undefined && metadata.name !== '') throw nameMismatch(metadata.name, name);
      metadata.name = name;
    }
    // In a PUT or an apply that creates the object, the resource version is that of a deleted object.
    if (name !== '' || !isVersion(metadata.resourceVersion)) delete metadata.resourceVersion;
    dropRepeatedOwners(object, write.warn, false);
    row.defaults?.(object);
    for (const field of serversOwn) if (metadata[field] !== undefined) delete metadata[field];
    // Fields that admission or the server adds later get no field manager.
    this.#parts.track?.(object, undefined, row, tracked(write, '', new Date()));
    // Mutating admission sees the object before it has a generated name, a UID or a creation time.
    const target = { row, namespace, name: metadata.name ?? '', subresource: '' };
    this.#parts.objects.requireFreeSpace(row, cacheKey(namespace, target.name), object, write);
    await this.#parts.admission.admit(admissionOf('CREATE', target, object, undefined, write));
    dropRepeatedOwners(object, write.warn, true);
    if (row.handle.namespaced) setNamespace(row, object, namespace);
    const generated = !metadata.name && !!metadata.generateName;
    for (let attempt = 1; ; attempt++) {
      if (generated) metadata.name = generatedName(metadata.generateName!);
      try {
        // Each attempt with a generated name gets a copy, so that values derived from one name do not reach the next attempt.
        return await this.#createNamed(row, namespace, generated ? cloneWithFractions(object) : object, write);
      } catch (error) {
        if (!isApiError(error, 'AlreadyExists')) throw error;
        if (!generated) throw await this.#whetherDeleted(row, cacheKey(namespace, metadata.name!), error);
        if (attempt >= generateNameAttempts) throw generatedNameTaken(row.handle, metadata.name!);
      }
    }
  }

  /** A name that is taken may be free soon: upstream says so. */
  async #whetherDeleted(row: ResourceDescriptor, key: string, error: ApiError): Promise<ApiError> {
    const current = await this.#parts.objects.current(row, key);
    if (current?.object.metadata?.deletionTimestamp === undefined) return error;
    return new ApiError({ ...error.status, message: `object is being deleted: ${error.message}` });
  }

  async #createNamed(
    row: ResourceDescriptor,
    namespace: string,
    object: KubernetesObject,
    write: WriteRequest,
  ): Promise<StoredObject> {
    const now = new Date();
    const metadata = object.metadata!;
    const context = writeContext(write, namespace, '', now);

    metadata.uid = randomUUID();
    metadata.creationTimestamp = formatTime(now);

    if (row.hasGeneration && !row.generationStartsUnset) metadata.generation = 1;
    row.prepareForCreate?.(object, context);
    const target = { row, namespace, name: metadata.name ?? '', subresource: '' };
    const admission = admissionOf('CREATE', target, object, undefined, write);
    const held = this.#parts.reservations.reserve?.(row, object, undefined);
    return this.#parts.reservations.holding(held, async () => {
      refuseInvalid(row, metadata.name ?? '', held?.errors ?? []);
      refuseInvalid(row, metadata.name ?? '', [
        ...(metadata.name ? [] : [nameRequired]),

        ...(row.validate?.(object, context) ?? []),
      ]);
      if (write.warn !== ignoreWarning)
        for (const warning of row.warnings?.(object, undefined) ?? []) write.warn(warning);
      await this.#parts.admission.validate(admission);
      // Readers get this object without decoding it, so it needs the schema's default for the status that was dropped.
      // An object of another version gets it when it is converted.
      if (row.stored === undefined) row.normalizeStored?.(object);
      const name = metadata.name!;
      const key = cacheKey(namespace, name);
      if (write.dryRun) {
        if ((await this.#parts.objects.current(row, key)) !== undefined) throw alreadyExists(row.handle, name);
        return dryRunResult(row, key, 0, object);
      }
      // Upstream's storage refuses it, so every other refusal comes first.
      if (isVersion(metadata.resourceVersion))
        throw unexplained('resourceVersion should not be set on objects to be created');
      return this.#parts.objects.create(row, key, name, object, await this.#parts.eventLeases.leaseFor(row), write);
    });
  }
}

const nameRequired: FieldError = {
  type: 'FieldValueRequired',
  field: 'metadata.name',
  detail: 'Required value: name or generateName is required',
};

const isVersion = (text: string | undefined): boolean => /^\d+$/.test(text ?? '') && Number(text) > 0;
