import type { Identity } from '../apimachinery/identity.ts';
import type { KubernetesObject, ObjectList, Resource } from '../apimachinery/resource.ts';
import type { Status } from '../apimachinery/types/meta-v1.ts';
import type { InformerOptions, Lister, ListerWatcher, SharedWatch, StartedInformer } from './informer.ts';

export interface ObjectKey {
  /** Absent for a cluster-scoped resource. */
  readonly namespace?: string;
  readonly name: string;
}

export interface GetOptions {
  readonly resourceVersion?: string;
  readonly subresource?: string;
  /** Further query parameters, for an aggregated API. */
  readonly parameters?: Readonly<Record<string, string>>;
}

export interface ListOptions {
  /** Absent: all namespaces. */
  readonly namespace?: string;
  readonly labelSelector?: string;
  readonly fieldSelector?: string;
  readonly resourceVersion?: string;
  readonly resourceVersionMatch?: 'Exact' | 'NotOlderThan';
  readonly limit?: number;
  readonly continue?: string;
  /**
   * Objects that cannot be decrypted or decoded may be left out, instead of failing the request. Only for a caller that concludes
   * nothing from an absence. Over HTTPS the request fails all the same.
   */
  readonly skipUnreadable?: boolean;
  /** The objects of a list or watch may lack all but `metadata`, and that its annotations and managed fields. */
  readonly metadataOnly?: boolean;
}

export interface WatchOptions extends ListOptions {
  readonly allowWatchBookmarks?: boolean;
  readonly sendInitialEvents?: boolean;
  readonly timeoutSeconds?: number;
  readonly signal?: AbortSignal;
}

/**
 * ADDED, MODIFIED, DELETED and BOOKMARK carry an object (a bookmark's holds only `metadata.resourceVersion`). An ERROR
 * event carries a Status; 410 `Expired` means: list again.
 */
export type WatchEvent<T> =
  | { readonly type: 'ADDED' | 'MODIFIED' | 'DELETED' | 'BOOKMARK'; readonly object: T }
  | { readonly type: 'ERROR'; readonly object: Status };

export interface WriteOptions {
  readonly subresource?: string;
  readonly dryRun?: boolean;
  readonly fieldManager?: string;
  readonly fieldValidation?: 'Ignore' | 'Warn' | 'Strict';
  /** Gets the API's warnings. Only within balsad's own process. */
  readonly onWarning?: (text: string) => void;
}

export type PatchType = 'json' | 'merge' | 'strategic' | 'apply';

export interface PatchOptions extends WriteOptions {
  readonly type: PatchType;
  /** Only for `apply`: take over fields that others own. */
  readonly force?: boolean;
  /** Asks the server to send no body. The result may then be an empty object. */
  readonly ignoresResult?: boolean;
}

export interface DeleteOptions {
  readonly gracePeriodSeconds?: number;
  readonly propagationPolicy?: 'Orphan' | 'Background' | 'Foreground';
  readonly preconditions?: { readonly uid?: string; readonly resourceVersion?: string };
  readonly dryRun?: boolean;
}

/**
 * The one way every part of the daemon reaches the API, always as one identity: in the process (no HTTP, no JSON, the same
 * authorization and admission) or over HTTPS.
 *
 * Objects that come back are shared with the watch cache and with every other reader: **never change one**; take a
 * `structuredClone` first. Every failure is an `ApiError` (see `api-error.ts`) that carries the Kubernetes `Status`.
 */
export interface ApiClient {
  readonly identity: Identity;
  /** Told of each informer that starts on this client. The returned function is called when it has stopped. */
  onInformer?(resource: Resource, options: InformerOptions, informer: StartedInformer): () => void;
  /** Returns what an informer follows instead of making its own requests, if there is such a watch. The informer applies its label selector. */
  sharedWatch?<T extends KubernetesObject>(resource: Resource<T>, options: InformerOptions): SharedWatch<T> | undefined;
  /** Returns what an informer calls instead of `list` and `watch`, if the resource has a cheaper form. */
  listerWatcher?<T extends KubernetesObject>(
    resource: Resource<T>,
    options: InformerOptions,
    cache: Lister<T>,
  ): ListerWatcher<T> | undefined;
  get<T extends KubernetesObject>(resource: Resource<T>, key: ObjectKey, options?: GetOptions): Promise<T>;
  list<T extends KubernetesObject>(resource: Resource<T>, options?: ListOptions): Promise<ObjectList<T>>;
  /** Ends (returns) when the server ends the watch or the signal is aborted. */
  watch<T extends KubernetesObject>(resource: Resource<T>, options?: WatchOptions): AsyncIterable<WatchEvent<T>>;
  /** `object.metadata.namespace` says where. */
  create<T extends KubernetesObject>(resource: Resource<T>, object: T, options?: WriteOptions): Promise<T>;
  update<T extends KubernetesObject>(resource: Resource<T>, object: T, options?: WriteOptions): Promise<T>;
  /** `patch` is the parsed body: an array for `json`, else an object. Creates nothing unless the type is `apply`. */
  patch<T extends KubernetesObject>(
    resource: Resource<T>,
    key: ObjectKey,
    patch: unknown,
    options: PatchOptions,
  ): Promise<T>;
  /** Yields the object as it is left (still there under a grace period or finalizers) or the success Status. */
  delete<T extends KubernetesObject>(
    resource: Resource<T>,
    key: ObjectKey,
    options?: DeleteOptions,
  ): Promise<T | Status>;
  deleteCollection<T extends KubernetesObject>(
    resource: Resource<T>,
    list: ListOptions,
    options?: DeleteOptions,
  ): Promise<void>;
  /** POST to a subresource: `binding`, `eviction`, `token`. */
  createSubresource<In, Out>(
    resource: Resource,
    key: ObjectKey,
    subresource: string,
    body: In,
    options?: WriteOptions,
  ): Promise<Out>;
  /** POST of a virtual resource: the review APIs. */
  review<T extends KubernetesObject>(resource: Resource<T>, object: T): Promise<T>;
}

export type ObjectReader = Pick<ApiClient, 'get'>;
