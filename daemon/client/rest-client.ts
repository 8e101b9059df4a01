import { ApiError, apiError } from '../apimachinery/api-error.ts';
import { stringifyExact } from '../apimachinery/exact-json.ts';
import type { Identity } from '../apimachinery/identity.ts';
import { type KubernetesObject, type ObjectList, type Resource, withItemTypes } from '../apimachinery/resource.ts';
import type { Status } from '../apimachinery/types/meta-v1.ts';
import { errorMessage } from '../lib/errors.ts';
import type {
  ApiClient,
  DeleteOptions,
  GetOptions,
  ListOptions,
  ObjectKey,
  PatchOptions,
  PatchType,
  WatchEvent,
  WatchOptions,
  WriteOptions,
} from './api-client.ts';
import { queryString, resourcePath } from './resource-path.ts';

export interface RestRequest {
  readonly method: string;
  readonly path: string;
  readonly body?: string;
  readonly contentType?: string;
  readonly signal?: AbortSignal;
  readonly isWatch?: boolean;
  /** Default: JSON. */
  readonly accept?: string | undefined;
  /** The header of RFC 7240. */
  readonly prefer?: string;
}

export interface RestResponse {
  readonly headers?: { readonly 'content-type'?: string | undefined };
  /** The body, in UTF-8 chunks or else as `bytes`. */
  readonly stream: AsyncIterable<string> & { close(): void; bytes?(): AsyncIterable<Buffer> };
}

const contentTypes: Readonly<Record<PatchType, string>> = {
  json: 'application/json-patch+json',
  merge: 'application/merge-patch+json',
  strategic: 'application/strategic-merge-patch+json',
  // JSON is YAML.
  apply: 'application/apply-patch+yaml',
};

/** The verbs of the API as HTTP requests. A subclass provides the transport. */
export abstract class RestClient implements ApiClient {
  abstract readonly identity: Identity;

  /** Returns a successful response, and throws an `ApiError` for any other. */
  protected abstract send(request: RestRequest): Promise<RestResponse>;

  get<T extends KubernetesObject>(resource: Resource<T>, key: ObjectKey, options: GetOptions = {}): Promise<T> {
    const path = resourcePath(resource, { ...key, subresource: options.subresource });
    return this.#json(
      'GET',
      `${path}${queryString({ ...options.parameters, resourceVersion: options.resourceVersion })}`,
    );
  }

  async list<T extends KubernetesObject>(resource: Resource<T>, options: ListOptions = {}): Promise<ObjectList<T>> {
    const list = await jsonOf<ObjectList<T>>(await this.openCollection(resource, 'list', options));
    // Go writes an empty list as null, and some aggregated APIs name no kind.
    return withItemTypes({ ...list, kind: list.kind ?? '', items: list.items === null ? [] : list.items });
  }

  async *watch<T extends KubernetesObject>(
    resource: Resource<T>,
    options: WatchOptions = {},
  ): AsyncGenerator<WatchEvent<T>> {
    const response = await this.openCollection(resource, 'watch', options);
    for await (const line of untilCut(response, lines(response.stream))) yield JSON.parse(line) as WatchEvent<T>;
  }

  /** Sends a list or a watch, and returns the response unread. */
  openCollection(
    resource: Resource,
    verb: 'list' | 'watch',
    options: WatchOptions,
    accept?: string,
  ): Promise<RestResponse> {
    const isWatch = verb === 'watch';
    const query = queryString({ ...selection(options), ...(isWatch && watching(options)) });
    const { signal } = options;
    return this.send({
      method: 'GET',
      path: `${resourcePath(resource, { namespace: options.namespace })}${query}`,
      ...(isWatch && { isWatch }),
      ...(accept !== undefined && { accept }),
      ...(signal !== undefined && { signal }),
    });
  }

  create<T extends KubernetesObject>(resource: Resource<T>, object: T, options: WriteOptions = {}): Promise<T> {
    const path = resourcePath(resource, { namespace: object.metadata?.namespace });
    return this.#json('POST', `${path}${queryString(writing(options))}`, object);
  }

  update<T extends KubernetesObject>(resource: Resource<T>, object: T, options: WriteOptions = {}): Promise<T> {
    const { namespace, name = '' } = object.metadata ?? {};
    const path = resourcePath(resource, { namespace, name, subresource: options.subresource });
    return this.#json('PUT', `${path}${queryString(writing(options))}`, object);
  }

  async patch<T extends KubernetesObject>(
    resource: Resource<T>,
    key: ObjectKey,
    patch: unknown,
    options: PatchOptions,
  ): Promise<T> {
    const path = resourcePath(resource, { ...key, subresource: options.subresource });
    const query = queryString({ ...writing(options), force: options.force });
    const contentType = contentTypes[options.type];
    if (!options.ignoresResult) return this.#json('PATCH', `${path}${query}`, patch, contentType);

    const request = { method: 'PATCH', path: `${path}${query}`, body: stringifyExact(patch), contentType };
    await textOf((await this.send({ ...request, prefer: 'return=minimal' })).stream);
    return {} as T;
  }

  delete<T extends KubernetesObject>(
    resource: Resource<T>,
    key: ObjectKey,
    options: DeleteOptions = {},
  ): Promise<T | Status> {
    return this.#json('DELETE', resourcePath(resource, key), deleteBody(options));
  }

  async deleteCollection<T extends KubernetesObject>(
    resource: Resource<T>,
    list: ListOptions,
    options: DeleteOptions = {},
  ): Promise<void> {
    const path = resourcePath(resource, { namespace: list.namespace });
    await this.#json('DELETE', `${path}${queryString(selection(list))}`, deleteBody(options));
  }

  createSubresource<In, Out>(
    resource: Resource,
    key: ObjectKey,
    subresource: string,
    body: In,
    options: WriteOptions = {},
  ): Promise<Out> {
    return this.#json(
      'POST',
      `${resourcePath(resource, { ...key, subresource })}${queryString(writing(options))}`,
      body,
    );
  }

  review<T extends KubernetesObject>(resource: Resource<T>, object: T): Promise<T> {
    return this.#json('POST', resourcePath(resource, { namespace: object.metadata?.namespace }), object);
  }

  async #json<T>(method: string, path: string, body?: unknown, contentType = 'application/json'): Promise<T> {
    const response = await this.send({
      method,
      path,
      ...(body === undefined ? {} : { body: stringifyExact(body), contentType }),
    });
    return jsonOf(response);
  }
}

async function jsonOf<T>(response: RestResponse): Promise<T> {
  const text = await textOf(response.stream);
  try {
    return JSON.parse(text) as T;
  } catch (error) {
    throw apiError('InternalError', `the server's answer is not JSON: ${errorMessage(error)}`);
  }
}

/** Passes on what is read from a watch, and closes it. A watch that breaks has ended: the client resumes from the last version. */
export async function* untilCut<T>(response: RestResponse, items: AsyncIterable<T>): AsyncGenerator<T> {
  try {
    yield* items;
  } catch (error) {
    if (!isStreamEnd(error)) throw error;
  } finally {
    response.stream.close();
  }
}

function selection(options: ListOptions): Record<string, string | number | undefined> {
  const { labelSelector, fieldSelector, resourceVersion, resourceVersionMatch, limit } = options;
  return { labelSelector, fieldSelector, resourceVersion, resourceVersionMatch, limit, continue: options.continue };
}

function watching(options: WatchOptions): Record<string, string | number | boolean | undefined> {
  const { allowWatchBookmarks, timeoutSeconds, sendInitialEvents, resourceVersionMatch = 'NotOlderThan' } = options;
  return {
    watch: 'true',
    allowWatchBookmarks,
    timeoutSeconds,
    ...(sendInitialEvents === true && { sendInitialEvents, resourceVersionMatch }),
  };
}

function writing(options: WriteOptions): Record<string, string | undefined> {
  const { dryRun, fieldManager, fieldValidation } = options;
  return { dryRun: dryRun === true ? 'All' : undefined, fieldManager, fieldValidation };
}

function deleteBody({ dryRun, ...options }: DeleteOptions): Record<string, unknown> {
  return { kind: 'DeleteOptions', apiVersion: 'v1', ...options, ...(dryRun === true ? { dryRun: ['All'] } : {}) };
}

/** The error in the body of a failed request; undefined when the body is no `Status`. */
export function statusError(code: number, body: string): ApiError | undefined {
  try {
    const status = JSON.parse(body) as Status;
    return status.kind === 'Status' ? new ApiError({ ...status, code: status.code ?? code }) : undefined;
  } catch {
    return undefined;
  }
}

export async function textOf(stream: AsyncIterable<string> & { text?(): Promise<string> }): Promise<string> {
  let text = '';
  try {
    if (stream.text !== undefined) return await stream.text();
    for await (const chunk of stream) {
      text += chunk;
    }
  } catch (error) {
    throw apiError('ServiceUnavailable', `the connection was lost: ${errorMessage(error)}`);
  }
  return text;
}

/** Every event of a watch ends with a newline: text after the last one is an event that was cut off. */
async function* lines(stream: AsyncIterable<string>): AsyncGenerator<string> {
  let rest = '';
  for await (const chunk of stream) {
    const parts = (rest + chunk).split('\n');
    rest = parts.pop() ?? '';
    for (const line of parts) {
      if (line !== '') {
        yield line;
      }
    }
  }
}

/** How a stream ends that was cut: by us, by the server, or with the connection. */
function isStreamEnd(error: unknown): boolean {
  const code = (error as NodeJS.ErrnoException).code;
  return (
    error instanceof Error &&
    (error.name === 'AbortError' ||
      (code !== undefined && /^(ERR_HTTP2_|ERR_STREAM_|ECONNRESET|EPIPE|ETIMEDOUT)/.test(code)))
  );
}
