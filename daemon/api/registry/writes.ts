import { isApiError } from '../../apimachinery/api-error.ts';
import { copyJson } from '../../apimachinery/json-value.ts';
import type { KubernetesObject } from '../../apimachinery/resource.ts';
import { migratorAccount, rewriteManager } from '../../apimachinery/storage-migration.ts';
import type { ManagedFieldsEntry } from '../../apimachinery/types/meta-v1.ts';
import { stringifyWritten } from '../../apimachinery/written-numbers.ts';
import { decodeBody, type FieldValidation, invalidPatch, type RequestBody } from '../codec/decode-body.ts';
import { inFieldOrder } from '../codec/field-order.ts';
import { withManagedFields } from '../patch/managers.ts';
import type { ResourceDescriptor } from '../resources/resource-descriptor.ts';
import { conflict } from '../status-errors.ts';
import { registryPrefix } from '../watchcache/watch-caches.ts';
import { Creation } from './creation.ts';
import { dropRepeatedOwners, nameMismatch, setNamespace } from './object-metadata.ts';
import { cacheKey, type StoredObject } from './stored-object.ts';
import { Update } from './update.ts';
import type { UpdateTarget } from './update-strategy.ts';
import { reusableSpec, specOf } from './update-strategy.ts';
import type { WriteParts } from './write-parts.ts';
import type { ComputeUpdate, WriteRequest } from './write-request.ts';

/** The result of applying a patch to an object. */
interface Patched extends RequestBody {
  /** The value that an error message shows instead of the object. */
  readonly shown?: unknown;
  /** Apart from the value when they are the server's own work, which needs no decoding. */
  readonly managedFields?: ManagedFieldsEntry[] | undefined;
}

function patchedText({ handle }: ResourceDescriptor, { value, managedFields }: Patched): string {
  const whole = managedFields === undefined ? value : withManagedFields(value as KubernetesObject, managedFields);
  return stringifyWritten(inFieldOrder(handle.definition, whole));
}

/** Only the migrator may ask for it: the answer shows the object, and admission has not been asked. */
const isRewrite = ({ fieldManager, identity, dryRun }: WriteRequest): boolean =>
  fieldManager === rewriteManager &&
  identity.name === `system:serviceaccount:kube-system:${migratorAccount}` &&
  !dryRun;

/** Writes as clients send them: decoded, then created or updated. */
export class Writes {
  readonly #creation: Creation;
  readonly #update: Update;
  readonly #objects: WriteParts['objects'];

  constructor(parts: WriteParts) {
    this.#creation = new Creation(parts);
    this.#update = new Update(parts);
    this.#objects = parts.objects;
  }

  /** Creates `object`, which becomes the registry's own. */
  createObject(row: ResourceDescriptor, namespace: string, object: KubernetesObject, write: WriteRequest, name = '') {
    return this.#creation.create(row, namespace, object, write, name);
  }

  /** Replaces the object by what `compute` makes of it. */
  update(target: UpdateTarget, compute: ComputeUpdate, write: WriteRequest): Promise<StoredObject> {
    return this.#update.update(target, compute, write);
  }

  /** Decodes `body` and creates it. `name`: only for a create through PUT or apply, else empty. */
  async create(
    row: ResourceDescriptor,
    namespace: string,
    body: RequestBody,
    write: WriteRequest,
    name = '',
  ): Promise<StoredObject> {
    const object = decodeBody<KubernetesObject>(row.handle, body, write.fieldValidation, write.warn);
    return this.createObject(row, namespace, object, write, name);
  }

  /** PUT. `requireCreate` fails when the writer may not create what is not there. */
  async put(
    target: UpdateTarget,
    body: RequestBody,
    write: WriteRequest,
    requireCreate: () => Promise<void>,
  ): Promise<{ object: StoredObject; created: boolean }> {
    const { row, name, namespace } = target;
    const stored = this.#storedOrigin(target, body);
    const managedFields = stored?.metadata?.managedFields;
    const decodedPart = reusableSpec(target, stored);
    const rest =
      stored === undefined
        ? body
        : { value: withManagedFields(body.value as KubernetesObject, undefined), decodedPart };
    const decoded = (validation: FieldValidation, warn: (text: string) => void): KubernetesObject => {
      const next = decodeBody<KubernetesObject>(row.handle, rest, validation, warn);
      next.metadata ??= {};
      if (managedFields !== undefined) next.metadata.managedFields = managedFields;
      if (next.metadata.name !== name) throw nameMismatch(next.metadata.name ?? '', name);
      setNamespace(row, next, namespace);
      dropRepeatedOwners(next, warn, false);
      return next;
    };
    let unused: KubernetesObject | undefined = decoded(write.fieldValidation, write.warn);
    const { uid } = unused.metadata!;
    /** Each attempt needs its own copy, because it changes the object. There is nearly always only one attempt. */
    const take = (): KubernetesObject => {
      const next = unused ?? decoded('Ignore', () => undefined);
      unused = undefined;
      return next;
    };
    const allowCreate = row.allowCreateOnUpdate === true && target.subresource === '';
    const compute = (current: KubernetesObject) => {
      checkPrecondition(row, cacheKey(namespace, name), uid, current.metadata?.uid);
      const next = take();
      // A spec of another version than `current` is defaulted in place.
      return decodedPart === undefined || decodedPart === specOf(current) ? next : copyJson(next);
    };
    try {
      return { object: await this.update(target, compute, write), created: false };
    } catch (error) {
      if (!allowCreate || !isApiError(error, 'NotFound') || error.status.details?.name !== name) throw error;
      checkPrecondition(row, cacheKey(namespace, name), uid, '');
      await requireCreate();
      return { object: await this.createObject(row, namespace, take(), write, name), created: true };
    }
  }

  /** Returns the cached object from which an in-process client has made its body. The parts that both share need no decoding. */
  #storedOrigin({ row, namespace, name }: UpdateTarget, body: RequestBody): KubernetesObject | undefined {
    if (body.text !== undefined || body.bytes !== undefined) return undefined;
    const sent = (body.value as KubernetesObject | undefined)?.metadata?.managedFields;
    if (sent === undefined) return undefined;
    const stored = this.#objects.cached(row, cacheKey(namespace, name))?.peek();
    return sent === stored?.metadata?.managedFields ? stored : undefined;
  }

  /** A patch: `patch` makes the JSON of the next object from that of the current one. */
  async patch(
    target: UpdateTarget,
    patch: (current: KubernetesObject) => Patched,
    write: WriteRequest,
  ): Promise<StoredObject> {
    if (isRewrite(write)) return this.#update.rewrite(target, write);
    const { row, name } = target;
    return this.update(
      target,
      (current) => {
        const patched = patch(current);
        const next = decodeBody<KubernetesObject>(
          row.handle,
          patched,
          write.fieldValidation,
          write.warn,
          (why, _label, converted) =>
            patched.shown === undefined
              ? invalidPatch(patchedText(row, patched), why)
              : invalidPatch(patched.shown, converted),
        );

        next.metadata ??= {};
        if (patched.managedFields !== undefined) next.metadata.managedFields = patched.managedFields;
        if ((next.metadata.name ?? '') !== name) {
          throw nameMismatch(next.metadata.name ?? '', name);
        }
        setNamespace(row, next, target.namespace);
        return next;
      },
      { ...write, verb: 'patch' },
    );
  }
}

/** An update may name a UID, so that it does not replace another object of the same name. */
export function checkPrecondition(
  row: ResourceDescriptor,
  key: string,
  wanted: string | undefined,
  found: string | undefined,
  what: 'UID' | 'ResourceVersion' = 'UID',
): void {
  if (!wanted || wanted === found) return;
  throw conflict(
    row.handle,
    key.slice(key.indexOf('/') + 1),
    `StorageError: invalid object, Code: 4, Key: ${registryPrefix}${row.storage}/${key}, ResourceVersion: 0, AdditionalErrorMsg: Precondition failed: ${what} in precondition: ${wanted}, ${what} in object meta: ${found}`,
  );
}
