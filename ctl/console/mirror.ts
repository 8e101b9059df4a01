import {
  apiVersionOf,
  type KubernetesObject,
  type ObjectList,
  type Resource,
} from '../../daemon/apimachinery/resource.ts';
import type { ListOptions, WatchEvent } from '../../daemon/client/api-client.ts';
import { listAndWatch, type Retry } from '../../daemon/client/list-and-watch.ts';
import { systemClock } from '../../daemon/lib/clock.ts';
import { apiOf, type ControlApi } from '../client/api-client.ts';
import { isForbidden, isNotFound } from '../client/errors.ts';
import type { ControlClient } from '../client/services.ts';
import { failureText } from './failure.ts';

export interface MirrorOptions {
  /** Tried in order until one is not forbidden; undefined stands for all namespaces. */
  readonly namespaces: readonly (string | undefined)[];
  readonly fieldSelector?: string;
  readonly signal: AbortSignal;
}

/** `absent`: the cluster does not serve the resource. `stale`: the objects are those from before an error. */
export type MirrorState = 'loading' | 'live' | 'stale' | 'forbidden' | 'absent';

const pageSize = 1000;
/** How soon a new CRD or a new right is noticed. */
const recheckMs = 15_000;

const keyOf = ({ metadata }: KubernetesObject): string => `${metadata?.namespace ?? ''}/${metadata?.name}`;

/** The objects of one resource, kept current by a list and a watch through the control API. */
export class Mirror<T extends KubernetesObject = KubernetesObject> {
  readonly resource: Resource<T>;
  /** By `<namespace>/<name>`. */
  objects = new Map<string, T>();
  state: MirrorState = 'loading';
  error: string | undefined;
  /** The namespace that the objects are limited to. */
  namespace: string | undefined;
  /** Grows with every change of the above. */
  version = 0;
  readonly #api: ControlApi;
  readonly #options: MirrorOptions;

  constructor(client: ControlClient, resource: Resource<T>, options: MirrorOptions) {
    this.resource = resource;
    this.#api = apiOf(client, { signal: options.signal });
    this.#options = options;
    void listAndWatch<T>({
      list: () => this.#listFirstAllowed(),
      watch: (resourceVersion) => this.#watch(resourceVersion),
      onSet: (object) => {
        this.objects.set(keyOf(object), this.#slim(object));
        this.version++;
      },
      onDelete: (object) => {
        this.objects.delete(keyOf(object));
        this.version++;
      },
      onError: (error, step) => this.#failed(error, step),
      backoff: { initialMs: 250, maxMs: 4000 },
      clock: systemClock,
      signal: options.signal,
    });
  }

  #failed(error: unknown, step: 'list' | 'watch'): Retry {
    // A user who may list but not watch gets a list every few seconds.
    if (step === 'watch' && isForbidden(error)) return { relist: true, afterMs: 5000 };
    const state = isForbidden(error) ? 'forbidden' : isNotFound(error) ? 'absent' : 'stale';
    if (state !== 'stale') this.objects = new Map();
    this.#become(state, failureText(error));
    return { relist: true, afterMs: state === 'stale' ? undefined : recheckMs };
  }

  #become(state: MirrorState, error?: string): void {
    this.state = state;
    this.error = error;
    this.version++;
  }

  #slim(object: T): T {
    const writes = object.metadata?.managedFields;
    delete object.metadata?.managedFields;
    // The health rules give a controller time to create a pod after its workload's last write.
    if (writes && this.resource.group === 'apps')
      object.metadata!.managedFields = writes.map(({ fieldsV1: _, ...write }) => write);
    return { ...object, apiVersion: apiVersionOf(this.resource), kind: this.resource.kind };
  }

  async #listFirstAllowed(): Promise<string> {
    const { namespaces } = this.#options;
    for (const namespace of namespaces.slice(0, -1)) {
      try {
        return await this.#list(namespace);
      } catch (error) {
        if (!isForbidden(error)) throw error;
      }
    }
    return this.#list(namespaces.at(-1));
  }

  /** Returns the resource version to watch from. */
  async #list(namespace: string | undefined): Promise<string> {
    const { fieldSelector } = this.#options;
    const objects = new Map<string, T>();
    let page: ObjectList<T> | undefined;
    do {
      const range: ListOptions = { limit: pageSize, continue: page?.metadata.continue };
      page = await this.#api.list(this.resource, { namespace, fieldSelector, ...range });
      for (const item of page.items) objects.set(keyOf(item), this.#slim(item));
    } while (page.metadata.continue);
    this.objects = objects;
    this.namespace = namespace;
    this.#become('live');
    return page.metadata.resourceVersion ?? '';
  }

  #watch(resourceVersion: string): AsyncIterable<WatchEvent<T>> {
    const selection = { namespace: this.namespace, fieldSelector: this.#options.fieldSelector };
    return this.#api.watch(this.resource, { ...selection, resourceVersion, allowWatchBookmarks: true });
  }
}
