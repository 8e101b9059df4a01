import { ApiError } from '../../apimachinery/api-error.ts';
import type { Identity } from '../../apimachinery/identity.ts';
import type { KubernetesObject, ObjectList, Resource } from '../../apimachinery/resource.ts';
import type { Status } from '../../apimachinery/types/meta-v1.ts';
import type {
  ApiClient,
  DeleteOptions,
  GetOptions,
  ListOptions,
  ObjectKey,
  PatchOptions,
  WatchEvent,
  WatchOptions,
  WriteOptions,
} from '../../client/api-client.ts';
import { resourcePath } from '../../client/resource-path.ts';
import { parseRequest } from '../filters/request-info.ts';
import type { AuditLog } from './audit-log.ts';

const sub = (subresource: string | undefined) => (subresource === undefined ? {} : { subresource });
const within = (namespace: string | undefined) => (namespace === undefined ? {} : { namespace });

/** A client in this process whose requests are in the audit log as if they had come over a connection. */
export class AuditedClient implements ApiClient {
  readonly identity: Identity;
  readonly #client: ApiClient;
  readonly #audit: AuditLog;

  constructor(client: ApiClient, audit: AuditLog) {
    this.identity = client.identity;
    this.#client = client;
    this.#audit = audit;
  }

  #begin(method: string, url: string, body: unknown) {
    return this.#audit.beginInProcess(parseRequest(method, url)!, url, this.identity, body);
  }

  async #audited<R>(method: string, url: string, body: unknown, call: () => Promise<R>): Promise<R> {
    const record = this.#begin(method, url, body);
    try {
      const result = await call();
      record?.end(method === 'POST' ? 201 : 200, result);
      return result;
    } catch (error) {
      record?.end(error instanceof ApiError ? error.code : 500, error instanceof ApiError ? error.status : undefined);
      throw error;
    }
  }

  get<T extends KubernetesObject>(resource: Resource<T>, key: ObjectKey, options?: GetOptions): Promise<T> {
    const url = resourcePath(resource, { ...key, ...sub(options?.subresource) });
    return this.#audited('GET', url, undefined, () => this.#client.get(resource, key, options));
  }

  list<T extends KubernetesObject>(resource: Resource<T>, options?: ListOptions): Promise<ObjectList<T>> {
    const url = resourcePath(resource, within(options?.namespace));
    return this.#audited('GET', url, undefined, () => this.#client.list(resource, options));
  }

  async *watch<T extends KubernetesObject>(
    resource: Resource<T>,
    options?: WatchOptions,
  ): AsyncIterable<WatchEvent<T>> {
    const record = this.#begin('GET', `${resourcePath(resource, within(options?.namespace))}?watch=true`, undefined);
    record?.started();
    try {
      yield* this.#client.watch(resource, options);
    } finally {
      record?.end(200);
    }
  }

  create<T extends KubernetesObject>(resource: Resource<T>, object: T, options?: WriteOptions): Promise<T> {
    const url = resourcePath(resource, within(object.metadata?.namespace));
    return this.#audited('POST', url, object, () => this.#client.create(resource, object, options));
  }

  update<T extends KubernetesObject>(resource: Resource<T>, object: T, options?: WriteOptions): Promise<T> {
    const { name = '', namespace } = object.metadata ?? {};
    const url = resourcePath(resource, { ...within(namespace), name, ...sub(options?.subresource) });
    return this.#audited('PUT', url, object, () => this.#client.update(resource, object, options));
  }

  patch<T extends KubernetesObject>(
    resource: Resource<T>,
    key: ObjectKey,
    patch: unknown,
    options: PatchOptions,
  ): Promise<T> {
    const url = resourcePath(resource, { ...key, ...sub(options.subresource) });
    return this.#audited('PATCH', url, patch, () => this.#client.patch(resource, key, patch, options));
  }

  delete<T extends KubernetesObject>(
    resource: Resource<T>,
    key: ObjectKey,
    options?: DeleteOptions,
  ): Promise<T | Status> {
    const url = resourcePath(resource, key);
    return this.#audited('DELETE', url, options, () => this.#client.delete(resource, key, options));
  }

  deleteCollection<T extends KubernetesObject>(
    resource: Resource<T>,
    list: ListOptions,
    options?: DeleteOptions,
  ): Promise<void> {
    const url = resourcePath(resource, within(list.namespace));
    return this.#audited('DELETE', url, options, () => this.#client.deleteCollection(resource, list, options));
  }

  createSubresource<In, Out>(
    resource: Resource,
    key: ObjectKey,
    subresource: string,
    body: In,
    options?: WriteOptions,
  ): Promise<Out> {
    const url = resourcePath(resource, { ...key, subresource });
    return this.#audited('POST', url, body, () =>
      this.#client.createSubresource<In, Out>(resource, key, subresource, body, options),
    );
  }

  review<T extends KubernetesObject>(resource: Resource<T>, object: T): Promise<T> {
    const url = resourcePath(resource, within(object.metadata?.namespace));
    return this.#audited('POST', url, object, () => this.#client.review(resource, object));
  }
}
