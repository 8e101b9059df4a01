// containerd's own gRPC services, in the namespace of CRI.
import { type Info as BlobInfo, ContentService as Content } from '../../../proto/generated/containerd/content.ts';
import { ImagesService as Images } from '../../../proto/generated/containerd/images.ts';
import { type Lease, LeasesService as Leases } from '../../../proto/generated/containerd/leases.ts';
import { Kind, SnapshotsService as Snapshots } from '../../../proto/generated/containerd/snapshots.ts';
import type { Descriptor, Mount } from '../../../proto/generated/containerd/types.ts';
import { isRuntimeError } from '../../host/runtime-error.ts';
import { connectUnary, type Method, type UnaryClient } from '../unary-client.ts';

export interface Snapshot {
  /** A layer's chain id, a container's id, or the directory of an image volume. */
  readonly key: string;
  readonly parent: string | undefined;
  readonly isLayer: boolean;
}

export const slowDiskTimeoutMs = 600_000;
export const expiryLabel = 'containerd.io/gc.expire';

/** For `catch`: the code NotFound returns undefined; any other error is thrown again. */
export function ifNotFound(error: unknown): undefined {
  if (isRuntimeError(error, 'NotFound')) return undefined;
  throw error;
}

/** Calls reject with a RuntimeError. A list is whole, or it rejects. Removing something that is gone succeeds. */
export class ContainerdClient {
  readonly #client: UnaryClient;
  readonly #snapshotter: string;
  readonly #signal: AbortSignal | undefined;

  constructor(socket: string, snapshotter: string, signal?: AbortSignal) {
    this.#client = connectUnary(socket, { 'containerd-namespace': 'k8s.io' });
    this.#snapshotter = snapshotter;
    this.#signal = signal;
  }

  async snapshots(): Promise<Snapshot[]> {
    const batches = await this.#collect(Snapshots.list, { snapshotter: this.#snapshotter });
    return batches
      .flatMap(({ info }) => info)
      .map(({ name, parent, kind }) => ({ key: name, parent: parent || undefined, isLayer: kind === Kind.COMMITTED }));
  }

  /** The snapshot stays until it is removed, and keeps its parents from the garbage collector. */
  async createSnapshot(method: 'prepare' | 'view', key: string, parent: string): Promise<Mount[]> {
    const labels = { 'containerd.io/gc.root': new Date().toISOString() };
    return (await this.#call(Snapshots[method], { snapshotter: this.#snapshotter, key, parent, labels })).mounts;
  }

  async mounts(key: string, signal: AbortSignal): Promise<Mount[]> {
    return (await this.#call(Snapshots.mounts, { snapshotter: this.#snapshotter, key }, signal)).mounts;
  }

  async snapshotBytes(key: string): Promise<number> {
    return Number((await this.#call(Snapshots.usage, { snapshotter: this.#snapshotter, key })).size);
  }

  async removeSnapshot(key: string): Promise<void> {
    await this.#call(Snapshots.remove, { snapshotter: this.#snapshotter, key }).catch(ifNotFound);
  }

  async blobs(): Promise<BlobInfo[]> {
    return (await this.#collect(Content.list, {})).flatMap(({ info }) => info);
  }

  /** Returns undefined for a blob without a record or without a file. `maxBytes` 0: the whole blob. */
  async readBlob(digest: string, maxBytes = 0, offset = 0): Promise<Buffer | undefined> {
    const range = { digest, offset: BigInt(offset), size: BigInt(maxBytes) };
    const chunks = await this.#collect(Content.read, range).catch(ifNotFound);
    return chunks && Buffer.concat(chunks.map(({ data }) => data));
  }

  /** An empty value removes the label. */
  async labelBlob(digest: string, label: string, value: string): Promise<void> {
    const info = { digest, createdAt: undefined, labels: { [label]: value } };
    await this.#call(Content.update, { info, updateMask: { paths: [`labels.${label}`] } });
  }

  async removeBlob(digest: string): Promise<void> {
    await this.#call(Content.delete, { digest }).catch(ifNotFound);
  }

  async leases(): Promise<Lease[]> {
    return (await this.#call(Leases.list, {})).leases;
  }

  async createLease(id: string, expiresAt: Date): Promise<void> {
    await this.#call(Leases.create, { id, labels: { [expiryLabel]: expiresAt.toISOString() } });
  }

  /** `sync` waits for a garbage collection. */
  async removeLease(id: string, { sync }: { readonly sync: boolean }): Promise<void> {
    await this.#call(Leases.delete, { id, sync }).catch(ifNotFound);
  }

  /** Returns the manifest or index of each image name. */
  async imageTargets(): Promise<Map<string, Descriptor>> {
    const { images } = await this.#call(Images.list, {});
    return new Map(images.map(({ name, target = { mediaType: '', digest: '' } }) => [name, target]));
  }

  async imageTarget(name: string): Promise<Descriptor | undefined> {
    return (await this.#call(Images.get, { name }).catch(ifNotFound))?.image?.target;
  }

  async removeImageName(name: string): Promise<void> {
    await this.#call(Images.delete, { name }).catch(ifNotFound);
  }

  close(): void {
    this.#client.close();
  }

  #call<Request, Response>(
    method: Method<Request, Response>,
    request: Request,
    signal = this.#signal,
  ): Promise<Response> {
    return this.#client.call(method, request, slowDiskTimeoutMs, signal);
  }

  #collect<Request, Response>(method: Method<Request, Response>, request: Request): Promise<Response[]> {
    return this.#client.collect(method, request, slowDiskTimeoutMs, this.#signal);
  }
}
