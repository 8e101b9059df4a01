// The daemon's ApiClient for balsactl: it reads and writes objects through the control API, with the caller's rights.

import { ApiError, apiError, statusReasons } from '../../daemon/apimachinery/api-error.ts';
import { parseExact, stringifyExact } from '../../daemon/apimachinery/exact-json.ts';
import { type KubernetesObject, type ObjectList, withItemTypes } from '../../daemon/apimachinery/resource.ts';
import type {
  ApiClient,
  GetOptions,
  ListOptions,
  ObjectKey,
  WatchEvent,
  WatchOptions,
  WriteOptions,
} from '../../daemon/client/api-client.ts';
import { type Addressable, queryString, resourceName, resourcePath } from '../../daemon/client/resource-path.ts';
import type { CallOptions } from '../../daemon/transport/grpc/channel.ts';
import { httpCodeOf } from '../../daemon/transport/grpc/http-status.ts';
import { GrpcError, grpcStatus } from '../../daemon/transport/grpc/status.ts';
import { PatchRequest_Type } from '../../proto/generated/balsa/control/v1/control.ts';
import { linesOf } from './raw.ts';
import type { ControlClient } from './services.ts';

export interface ApiOptions extends CallOptions {
  /** Integers beyond 2^53 become `bigint` instead of being rounded. For objects that are shown or written back whole. */
  readonly isExact?: boolean;
}

/** The control API has no other types of patch, and its field manager is always `balsactl`. */
export interface PatchOptions {
  readonly type: 'merge' | 'json';
  readonly subresource?: string;
}

type PutOptions = WriteOptions & Pick<GetOptions, 'parameters'>;

export const patchTypes = { merge: PatchRequest_Type.MERGE, json: PatchRequest_Type.JSON };

/** Returns the Status error of a failed call. Its `grpcError` keeps `hasStatus` and the exit codes working. */
function statusErrorOf(error: unknown, isCreate = false): unknown {
  if (!(error instanceof GrpcError)) return error;
  const code = error.reason === 'Invalid' ? statusReasons.Invalid : httpCodeOf(error.status);

  // A failed connection has no reason. compat(0.6.0): Such a server sends none, and one status for both reasons of 409.
  const [usualReason] = Object.entries(statusReasons).find(([, other]) => other === code) ?? [];
  const ofConflict = isCreate ? 'AlreadyExists' : 'Conflict';
  const reason = error.reason || (error.status === grpcStatus.aborted ? ofConflict : usualReason);

  const { status } = apiError('', error.message, undefined, code);
  return Object.assign(new ApiError({ ...status, reason }), { grpcError: error });
}

function selection(options: ListOptions): Record<string, string | number | undefined> {
  const { labelSelector, fieldSelector, limit } = options;
  return { labelSelector, fieldSelector, limit, continue: options.continue };
}

function writing({ fieldManager, fieldValidation, dryRun, parameters }: PutOptions): string {
  return queryString({ ...parameters, fieldManager, fieldValidation, dryRun: dryRun && 'All' });
}

/** A failed call throws an `ApiError`, whose Status has a code, a reason and a message, but no details. */
export class ControlApi implements Pick<ApiClient, 'get' | 'list' | 'watch' | 'create' | 'update' | 'patch'> {
  readonly #control: ControlClient;
  readonly #call: CallOptions;
  readonly #parse: (text: string) => unknown;

  constructor(control: ControlClient, { isExact, ...call }: ApiOptions) {
    this.#control = control;
    this.#call = call;
    this.#parse = isExact ? parseExact : JSON.parse;
  }

  /** Returns the answer for a path that names no object or list, such as one of discovery or of the history. */
  readonly text = async (path: string): Promise<string> =>
    Buffer.concat(await Array.fromAsync(this.#chunks(path))).toString('utf8');

  async json<T>(path: string): Promise<T> {
    return this.#parse(await this.text(path)) as T;
  }

  get<T extends KubernetesObject>(resource: Addressable<T>, key: ObjectKey): Promise<T> {
    return this.json(resourcePath(resource, key));
  }

  async list<T extends KubernetesObject>(resource: Addressable<T>, options: ListOptions = {}): Promise<ObjectList<T>> {
    const path = resourcePath(resource, { namespace: options.namespace }) + queryString(selection(options));
    const list = await this.json<ObjectList<T>>(path);
    // Go writes an empty list as null, and some aggregated APIs name no kind.
    return withItemTypes({ ...list, kind: list.kind ?? '', items: list.items ?? [] });
  }

  /** Returns only the objects of a list. */
  async items<T extends KubernetesObject>(resource: Addressable<T>, options?: ListOptions): Promise<T[]> {
    return (await this.list(resource, options)).items;
  }

  async *watch<T extends KubernetesObject>(
    resource: Addressable<T>,
    options: WatchOptions = {},
  ): AsyncGenerator<WatchEvent<T>> {
    const { namespace, resourceVersion, allowWatchBookmarks } = options;
    const query = queryString({ ...selection(options), watch: true, resourceVersion, allowWatchBookmarks });
    for await (const line of linesOf(this.#chunks(resourcePath(resource, { namespace }) + query)))
      yield this.#parse(line) as WatchEvent<T>;
  }

  create<T extends KubernetesObject>(resource: Addressable<T>, object: T, options: WriteOptions = {}): Promise<T> {
    const path = resourcePath(resource, { namespace: object.metadata?.namespace });
    return this.#write('POST', path + writing(options), object);
  }

  update<T extends KubernetesObject>(resource: Addressable<T>, object: T, options: PutOptions = {}): Promise<T> {
    const { namespace, name = '' } = object.metadata ?? {};
    const path = resourcePath(resource, { namespace, name, subresource: options.subresource });
    return this.#write('PUT', path + writing(options), object);
  }

  createSubresource<In, Out>(resource: Addressable, key: ObjectKey, subresource: string, body: In): Promise<Out> {
    return this.#write('POST', resourcePath(resource, { ...key, subresource }), body);
  }

  patch<T extends KubernetesObject>(
    resource: Addressable<T>,
    { namespace = '', name }: ObjectKey,
    change: unknown,
    { type, subresource = '' }: PatchOptions,
  ): Promise<T> {
    const target = { resource: resourceName(resource), namespace, name, subresource };
    const patch = Buffer.from(stringifyExact(change));
    return this.#objectOf(this.#control.patch({ ...target, type: patchTypes[type], patch }, this.#call));
  }

  async *#chunks(path: string): AsyncGenerator<Buffer> {
    try {
      for await (const { chunk } of this.#control.raw({ path }, this.#call)) yield chunk;
    } catch (error) {
      throw statusErrorOf(error);
    }
  }

  #write<T>(method: 'POST' | 'PUT', path: string, object: unknown): Promise<T> {
    const request = { path, replace: method === 'PUT', body: Buffer.from(stringifyExact(object)) };
    return this.#objectOf(this.#control.write(request, this.#call), method === 'POST');
  }

  async #objectOf<T>(reply: Promise<{ body: Buffer }>, isCreate = false): Promise<T> {
    const { body } = await reply.catch((error: unknown) => Promise.reject(statusErrorOf(error, isCreate)));
    return this.#parse(body.toString('utf8')) as T;
  }
}

/** `options` apply to each call. */
export const apiOf = (control: ControlClient, options: ApiOptions = {}): ControlApi => new ControlApi(control, options);
