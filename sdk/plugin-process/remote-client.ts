import { ApiError } from '../../daemon/apimachinery/api-error.ts';
import type { Identity } from '../../daemon/apimachinery/identity.ts';
import type { KubernetesObject, Resource } from '../../daemon/apimachinery/resource.ts';
import type { ApiClient, WatchEvent, WatchOptions } from '../../daemon/client/api-client.ts';
import { errorMessage } from '../../daemon/lib/errors.ts';
import { KeyedSemaphore } from '../../daemon/lib/semaphore.ts';
import type { Channel } from '../../daemon/plugins/channel.ts';
import { type HostMethods, type ProcessMethods, plainApiMethods } from '../../daemon/plugins/protocol.ts';
import { argumentsOf, checkSelection, misuseOf } from './client-arguments.ts';

/** Further requests wait here, where they count towards the plug-in's memory and not balsad's. */
const maxRequests = 16;

/** Makes the error again where it is awaited, so that its stack has the plug-in's line. */
function rethrown(error: unknown, misuse?: string): Error {
  const message = errorMessage(error) + (misuse === undefined ? '' : `; ${misuse}`);
  return error instanceof ApiError ? new ApiError({ ...error.status, message }) : new Error(message);
}

function plain(resource: Resource): Resource {
  if (typeof resource?.resource !== 'string')
    throw new TypeError("the first argument must be a resource of 'balsa/sdk', such as pods");
  return { ...resource, crd: undefined } as Resource;
}

/** Clients whose requests balsad makes for this process. */
export class RemoteClients {
  readonly #channel: () => Channel<HostMethods, ProcessMethods>;
  readonly #identity: Identity;
  readonly #requests = new KeyedSemaphore(maxRequests);
  readonly #lists = new Map<number, KubernetesObject[]>();
  readonly #watches = new Map<number, (event: WatchEvent<KubernetesObject>) => void>();
  #nextId = 0;

  constructor(channel: () => Channel<HostMethods, ProcessMethods>, identity: Identity) {
    this.#channel = channel;
    this.#identity = identity;
  }

  readonly handlers: Pick<ProcessMethods, 'listItems' | 'watchEvent'> = {
    listItems: ({ list, items }) => void this.#lists.get(list)?.push(...items),
    watchEvent: ({ watch, event }) => this.#watches.get(watch)?.(event),
  };

  /** With a term, the requests fail once this server no longer leads. */
  client(term?: number): ApiClient {
    const methods = plainApiMethods.map((method) => [
      method,
      (resource: Resource, ...given: unknown[]) => {
        const call = { term, method, resource: plain(resource), args: argumentsOf(method, resource, given) };
        return this.#request(() => this.#channel().call('api', call), misuseOf(method, resource, given));
      },
    ]);
    return {
      ...Object.fromEntries(methods),
      identity: this.#identity,
      list: (resource, options = {}) => this.#list(term, plain(resource), options),
      watch: (resource, options = {}) => this.#watch(term, plain(resource), options),
    } satisfies Record<string, unknown> & { list: Method; watch: Method };
  }

  async #request<T>(send: () => Promise<T>, misuse?: string): Promise<T> {
    try {
      return await this.#requests.run('', undefined, send);
    } catch (error) {
      throw rethrown(error, misuse);
    }
  }

  async #list(term: number | undefined, resource: Resource, options: WatchOptions): Promise<object> {
    checkSelection('list', options);
    const list = this.#nextId++;
    const items: KubernetesObject[] = [];
    this.#lists.set(list, items);
    try {
      const rest = await this.#request(() => this.#channel().call('list', { term, list, resource, options }));
      return { ...(rest as object), items };
    } finally {
      this.#lists.delete(list);
    }
  }

  async *#watch(term: number | undefined, resource: Resource, given: WatchOptions): AsyncGenerator<unknown> {
    checkSelection('watch', given);
    const { signal, ...options } = given;
    if (signal?.aborted) return;
    const watch = this.#nextId++;
    const events: unknown[] = [];
    let end: { error?: unknown } | undefined;
    let wake = (): void => undefined;
    const finish = (how: { error?: unknown }): void => {
      end ??= how;
      wake();
    };
    const abort = (): void => finish({});
    this.#watches.set(watch, (event) => {
      events.push(event);
      wake();
    });
    signal?.addEventListener('abort', abort);
    this.#channel()
      .call('watch', { term, watch, resource, options })
      .then(abort, (error: unknown) => finish({ error }));
    try {
      while (!signal?.aborted && (events.length > 0 || end === undefined)) {
        if (events.length > 0) yield* events.splice(0);
        else await new Promise<void>((resolve) => (wake = resolve));
      }
      if (end?.error !== undefined) throw rethrown(end.error);
    } finally {
      signal?.removeEventListener('abort', abort);
      this.#watches.delete(watch);
      this.#channel().notify('stopWatch', watch);
    }
  }
}

type Method = (resource: Resource, options?: WatchOptions) => unknown;
