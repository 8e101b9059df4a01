import { EventEmitter, once } from 'node:events';
import { isDeepStrictEqual } from 'node:util';
import { apiError } from '../apimachinery/api-error.ts';
import { isPodTerminal } from '../apimachinery/conditions.ts';
import { keyOf } from '../apimachinery/object-key.ts';
import { apiVersionOf, type KubernetesObject, type ObjectList, type Resource } from '../apimachinery/resource.ts';
import type { TokenRequest } from '../apimachinery/types/authentication-v1.ts';
import type { Node, Pod, PodStatus, Service } from '../apimachinery/types/core-v1.ts';
import type { EndpointSlice } from '../apimachinery/types/discovery-v1.ts';
import { endpointslices, networkpolicies, nodes, pods, services } from '../apimachinery/types/resources.ts';
import type { ApiClient, ListOptions, ObjectKey, WatchEvent, WatchOptions } from '../client/api-client.ts';
import { CheckpointFiles, type CheckpointIndex } from '../data-directory/checkpoint-files.ts';
import { collectionKey, isPodResource, objectKey, ownPodsKey, requiredCollections, tokenKey } from './contents.ts';
import { isLocalEndpoint, type LocalPods, withLocalEndpoints } from './local-endpoints.ts';

const unavailable = (): Promise<never> =>
  Promise.reject(apiError('ServiceUnavailable', 'no server answers, and the node runs from its checkpoint'));

/** A pod without an address could not be isolated by its NetworkPolicies. One that is ending is left as it is. */
const wasRunning = (pod: Pod): boolean =>
  pod.status?.containerStatuses !== undefined &&
  (pod.spec.hostNetwork === true || pod.status.podIP !== undefined) &&
  pod.metadata.deletionTimestamp === undefined &&
  !isPodTerminal(pod);

/**
 * Throws if the checkpoint is damaged or incomplete. Objects that pods refer to are read on demand, and fail only those pods.
 * With `boundUids`, the node's other pods are not run.
 */
export async function openCheckpoint(
  dataDir: string,
  nodeName: string,
  boundUids?: ReadonlySet<string>,
): Promise<CheckpointClient> {
  const files = new CheckpointFiles(dataDir);
  const index = await files.readIndex();
  const missing = requiredCollections(nodeName).find((key) => index.collections[key] === undefined);
  if (missing !== undefined) throw new Error(`the checkpoint lacks ${missing}`);
  const collections = new Map<string, readonly KubernetesObject[]>();
  for (const [key, shards] of Object.entries(index.collections)) {
    const parts: KubernetesObject[][] = [];
    for (const shard of shards) parts.push(await files.read(shard));
    collections.set(key, parts.flat());
  }
  return new CheckpointClient(nodeName, files, index, collections, boundUids);
}

/**
 * The API as the checkpoint has it, for the components of a node that reaches no server. It sends nothing anywhere. The statuses of
 * this node and its pods are kept in memory, events are dropped, and every other write fails.
 */
export class CheckpointClient implements ApiClient {
  readonly identity = { name: '', groups: [] };
  readonly writtenAt: string;
  /** All pods that were bound to this node, including those that are not started. */
  readonly ownPods: readonly Pod[];
  readonly hasPolicies: boolean;
  readonly #files: CheckpointFiles;
  readonly #index: CheckpointIndex;
  readonly #collections: Map<string, readonly KubernetesObject[]>;
  readonly #local: LocalPods;
  /** The pods to run, by uid, with the status that the kubelet reported last. */
  readonly #running: Map<string, Pod>;
  /** The slices with endpoints on this node: as remembered, and as served now. */
  readonly #localSlices = new Map<EndpointSlice, { readonly slice: EndpointSlice; readonly version: number }>();
  readonly #changes = new EventEmitter().setMaxListeners(0);
  #node: Node | undefined;
  #version = 1;

  constructor(
    nodeName: string,
    files: CheckpointFiles,
    index: CheckpointIndex,
    collections: Map<string, readonly KubernetesObject[]>,
    boundUids?: ReadonlySet<string>,
  ) {
    this.#files = files;
    this.#index = index;
    this.#collections = collections;
    this.writtenAt = index.writtenAt;
    this.hasPolicies = this.#all(networkpolicies).length > 0;
    this.ownPods = collections.get(ownPodsKey(nodeName)) as readonly Pod[];
    const running = this.ownPods.filter((pod) => wasRunning(pod) && (boundUids?.has(pod.metadata.uid ?? '') ?? true));
    this.#running = new Map(running.map((pod) => [pod.metadata.uid ?? '', pod]));
    collections.set(ownPodsKey(nodeName), running);
    // The two pod informers may have been a moment apart. Policies must apply to exactly the pods that the kubelet starts.
    const remotePods = this.#all(pods).filter(({ spec }) => spec.nodeName !== nodeName);
    collections.set(collectionKey(pods), [...remotePods, ...this.ownPods]);
    this.#node = this.#all(nodes).find(({ metadata }) => metadata.name === nodeName);
    const publishes = ({ spec }: Service): boolean => spec?.publishNotReadyAddresses === true;
    const publishNotReady = new Set(this.#all(services).filter(publishes).map(keyOf));
    this.#local = { nodeName, pod: (uid) => this.#running.get(uid), publishNotReady };
    for (const slice of this.#all(endpointslices))
      if (slice.endpoints?.some((endpoint) => isLocalEndpoint(endpoint, nodeName)))
        this.#localSlices.set(slice, { slice: withLocalEndpoints(slice, this.#local), version: this.#version });
  }

  async get<T extends KubernetesObject>(resource: Resource<T>, key: ObjectKey): Promise<T> {
    if (isPodResource(resource)) return this.#read(objectKey(resource, key));
    if (resource.resource === 'nodes' && key.name === this.#node?.metadata.name) return this.#node as unknown as T;
    return this.#all(resource).find((object) => keyOf(object) === keyOf({ metadata: key })) ?? unavailable();
  }

  async list<T extends KubernetesObject>(resource: Resource<T>, options?: ListOptions): Promise<ObjectList<T>> {
    const items = this.#all(resource, options).map(
      (object) => (this.#localSlices.get(object as unknown as EndpointSlice)?.slice as T | undefined) ?? object,
    );
    const metadata = { resourceVersion: String(this.#version) };
    return { apiVersion: apiVersionOf(resource), kind: `${resource.kind}List`, metadata, items };
  }

  /** Without a server, only the watches of EndpointSlices get events. */
  async *watch<T extends KubernetesObject>(
    resource: Resource<T>,
    options: WatchOptions = {},
  ): AsyncGenerator<WatchEvent<T>> {
    const { signal } = options;
    const key = collectionKey(resource, options);
    let seen = Number(options.resourceVersion ?? this.#version);
    while (signal?.aborted !== true) {
      const slices = key === collectionKey(endpointslices) ? [...this.#localSlices.values()] : [];
      const changed = slices.filter(({ version }) => version > seen).sort((a, b) => a.version - b.version);
      // The wait rejects only when the signal is aborted.
      if (changed.length === 0) await once(this.#changes, key, { signal }).catch(() => undefined);
      for (const { slice, version } of changed) {
        seen = version;
        yield { type: 'MODIFIED', object: slice as unknown as T };
      }
    }
  }

  async create<T extends KubernetesObject>(resource: Resource<T>, object: T): Promise<T> {
    return resource.resource === 'events' ? object : unavailable();
  }

  async patch<T extends KubernetesObject>(resource: Resource<T>, key: ObjectKey, patch: unknown): Promise<T> {
    if (resource.resource === 'events') return { metadata: key } as T;
    if (resource.resource === 'pods') return this.#setPodStatus(patch as Pod) as unknown as T;
    if (resource.resource !== 'nodes' || this.#node === undefined) return unavailable();
    const { conditions = this.#node.status?.conditions ?? [] } = (patch as Node).status ?? {};
    this.#node = { ...this.#node, status: { ...this.#node.status, conditions } };
    return this.#node as unknown as T;
  }

  createSubresource<In, Out>(_resource: Resource, _key: ObjectKey, subresource: string, body: In): Promise<Out> {
    return subresource === 'token' ? this.#read(tokenKey(body as TokenRequest)) : unavailable();
  }

  readonly update = unavailable;
  readonly delete = unavailable;
  readonly deleteCollection = unavailable;
  readonly review = unavailable;

  #all<T extends KubernetesObject>(resource: Resource<T>, options?: ListOptions): readonly T[] {
    return (this.#collections.get(collectionKey(resource, options)) ?? []) as readonly T[];
  }

  async #read<T>(key: string): Promise<T> {
    const entry = this.#index.objects[key];
    // Not NotFound: a pod must not start without an optional Secret that exists.
    if (entry === undefined) throw apiError('ServiceUnavailable', `no server answers, and the checkpoint lacks ${key}`);
    return this.#files.readObject(key, entry);
  }

  /** The kubelet's patch holds the whole status. */
  #setPodStatus({ metadata: { uid = '' }, status }: Pod): Pod {
    const known = this.#running.get(uid);
    if (known === undefined) throw apiError('NotFound', `no pod has the uid ${uid}`);
    const pod = { ...known, status: status as PodStatus };
    if (isPodTerminal(pod)) this.#running.delete(uid);
    else this.#running.set(uid, pod);
    for (const [remembered, { slice: served }] of this.#localSlices) {
      if (!remembered.endpoints?.some(({ targetRef }) => targetRef?.uid === uid)) continue;
      const next = withLocalEndpoints(remembered, this.#local);
      if (isDeepStrictEqual(next.endpoints, served.endpoints)) continue;
      const version = ++this.#version;
      const slice = { ...next, metadata: { ...next.metadata, resourceVersion: String(version) } };
      this.#localSlices.set(remembered, { slice, version });
    }
    this.#changes.emit(collectionKey(endpointslices));
    return pod;
  }
}
