// containerd's snapshots and blobs, which CRI does not show.

import { randomUUID } from 'node:crypto';
import { existsSync, statfsSync, statSync } from 'node:fs';
import type { Lease } from '../../../proto/generated/containerd/leases.ts';
import type { Mount } from '../../../proto/generated/containerd/types.ts';
import { measureDirectories } from '../../host/disk-usage.ts';
import { isRuntimeError } from '../../host/runtime-error.ts';
import { argv } from '../../lib/argv.ts';
import { runProgram } from '../../lib/run-program.ts';
import { snapshotterAt } from '../runtime/containerd/quirks.ts';
import { ContainerdClient, expiryLabel, type Snapshot, slowDiskTimeoutMs } from './containerd-client.ts';
import { findImageDamage } from './image-damage.ts';
import { type Descriptor, partsOf } from './image-parts.ts';

export interface StoredImage {
  readonly digest: string;
  /** The image's tags, its digests with their repositories, and its id. */
  readonly names: readonly string[];
  /** True if the image has all its blobs, so its layers can be unpacked again. */
  readonly isComplete: boolean;
  readonly isUnpacked: boolean;
  readonly isPulled: boolean;
}

/** The name prefix of the temporary snapshots by which `layerDirectories` finds the layers' directories. */
export const checkPrefix = 'balsa-check-';

const blobPieceBytes = 1 << 20;
const EXT4_SUPER_MAGIC = 0xef53;

/** An image that cannot be judged is neither unpacked nor removed. If it is incomplete, its layers stay too. */
const leftAlone = { isUnpacked: true, isPulled: false };

function optionOf([mount]: readonly Mount[], name: string): string | undefined {
  return mount?.options.find((option) => option.startsWith(`${name}=`))?.slice(name.length + 1) || undefined;
}

const lowerDirectories = (mounts: readonly Mount[]): string[] => optionOf(mounts, 'lowerdir')?.split(':') ?? [];

/** An archive can bring the label too, but a pull also names the image by its digest in that registry. */
const isPulledAs = (name: string, digest: string, labels: Readonly<Record<string, string>> = {}): boolean =>
  name.endsWith(`@${digest}`) && `containerd.io/distribution.source.${name.split(/[:/]/)[0]}` in labels;

const isTemporaryAndOlder = ({ labels, createdAt }: Lease, timeMs: number): boolean =>
  expiryLabel in labels && createdAt !== undefined && Number(createdAt.seconds) * 1000 + createdAt.nanos / 1e6 < timeMs;

export class ContainerdStore {
  readonly #socket: string;
  readonly #directory: string;
  readonly #snapshotter: string;
  /** False if `#snapshotter` is only ctr's default, which CRI may not be using. */
  readonly #knowsSnapshotter: boolean;
  readonly #signal: AbortSignal | undefined;
  readonly #client: ContainerdClient;

  /** `directory` is the snapshotter's, which CRI reports as the image file system. */
  constructor(socket: string, directory: string, signal?: AbortSignal) {
    const snapshotter = snapshotterAt(directory);
    this.#socket = socket;
    this.#directory = directory;
    this.#snapshotter = snapshotter ?? (process.env['CONTAINERD_SNAPSHOTTER'] || 'overlayfs');
    this.#knowsSnapshotter = snapshotter !== undefined;
    this.#signal = signal;
    this.#client = new ContainerdClient(socket, this.#snapshotter, signal);
  }

  snapshots(): Promise<Snapshot[]> {
    return this.#client.snapshots();
  }

  removeSnapshot(key: string): Promise<void> {
    return this.#client.removeSnapshot(key);
  }

  /** Creates a read-only snapshot of an image, whose layers then outlive the image. Returns how to mount the snapshot. */
  async viewImage(key: string, imageId: string, topLayer: string): Promise<Mount[]> {
    try {
      return await this.#client.createSnapshot('view', key, topLayer);
    } catch (error) {
      // The image came under another --snapshotter, and containerd unpacks it again only for a container.
      const target = isRuntimeError(error, 'NotFound') ? await this.#client.imageTarget(imageId) : undefined;
      if (target === undefined) throw error;
      await this.unpackImage(target);
      return this.#client.createSnapshot('view', key, topLayer);
    }
  }

  /** An unpacked image holds its layers by this label of its config, which names the top layer. */
  get topLayerLabel(): string {
    return `containerd.io/gc.ref.snapshot.${this.#snapshotter}`;
  }

  /** Removes a layer that has no children, and keeps its parents. */
  async removeLayer({ key, parent = '' }: Snapshot): Promise<void> {
    const label = this.topLayerLabel;
    for (const { digest, labels } of await this.#client.blobs())
      if (labels[label] === key) await this.#client.labelBlob(digest, label, parent);
    try {
      await this.removeSnapshot(key);
    } catch (error) {
      // A garbage-collected child stays in its parent's record, and then only the collector can remove the parent.
      if (!isRuntimeError(error, 'FailedPrecondition')) throw error;
      await this.#collectGarbage();
      if ((await this.snapshots()).some((snapshot) => snapshot.key === key)) throw error;
    }
  }

  /** Also ends the leases of pulls and imports that containerd's last stop interrupted, which hold their layers for a day. */
  async #collectGarbage(): Promise<void> {
    const startedAt = statSync(this.#socket).mtimeMs;
    for (const lease of await this.#client.leases())
      if (isTemporaryAndOlder(lease, startedAt)) await this.#client.removeLease(lease.id, { sync: false });
    // containerd has no call for a collection, but waits for one after it has removed a lease.
    const trigger = `balsa-collect-${randomUUID()}`;
    await this.#client.createLease(trigger, new Date(Date.now() + slowDiskTimeoutMs));
    await this.#client.removeLease(trigger, { sync: true });
  }

  /** The layers that take less space than containerd measured when it unpacked them. A chain is a layer and all its parents. */
  async shrunkenLayers(chains: readonly (readonly string[])[]): Promise<string[]> {
    const isOverlay = this.#knowsSnapshotter && this.#snapshotter.endsWith('overlayfs');
    if (chains.length === 0 || !isOverlay || !existsSync(this.#directory)) return [];
    // Other file systems give back space that they have reserved ahead of a write.
    const share = statfsSync(this.#directory).type === EXT4_SUPER_MAGIC ? 1 : 0.5;
    const shrunken: string[] = [];
    for (const chain of chains) {
      const paths = await this.layerDirectories(chain[0]!);
      const { sizes, problem } = await measureDirectories(paths, 'bytes');
      if (problem !== undefined) throw new Error(`cannot measure the image layer ${chain[0]}: ${problem}`);
      for (const [index, key] of chain.slice(0, paths.length).entries()) {
        const isGone = statSync(paths[index]!, { throwIfNoEntry: false }) === undefined;
        const bytes = isGone ? 0 : sizes.get(paths[index]!);
        if (bytes !== undefined && bytes < (await this.#client.snapshotBytes(key)) * share) shrunken.push(key);
      }
    }
    return shrunken;
  }

  /** The directories of a layer and its parents, the top first. It takes a temporary snapshot, which is never mounted. */
  async layerDirectories(layer: string): Promise<string[]> {
    const check = `${checkPrefix}${randomUUID()}`;
    // A writable snapshot is used, because a read-only view of a single layer is a bind mount without `lowerdir`.
    const mounts = await this.#client.createSnapshot('prepare', check, layer);
    await this.removeSnapshot(check);
    return lowerDirectories(mounts);
  }

  /** The directories of the image of a container that exists, the top first. It changes nothing. */
  async directoriesOfContainer(id: string, signal: AbortSignal): Promise<string[]> {
    return lowerDirectories(await this.#client.mounts(id, signal));
  }

  /** The directory of a container's writable layer. Undefined unless that is the upper directory of an overlay mount. */
  async writableDirectoryOf(id: string, signal: AbortSignal): Promise<string | undefined> {
    return optionOf(await this.#client.mounts(id, signal), 'upperdir');
  }

  /** Other snapshotters keep their layers in other forms. */
  get hasLayerDirectories(): boolean {
    return this.#knowsSnapshotter && this.#snapshotter === 'overlayfs' && existsSync(this.#directory);
  }

  imageTarget(name: string): Promise<Descriptor | undefined> {
    return this.#client.imageTarget(name);
  }

  /** Throws unless `name` means the image `id`, and the blob is a part of that image. */
  async *blobOfImage(name: string, id: string, digest: string): AsyncIterable<Buffer> {
    const documents: string[] = [];
    const read = (document: string): Promise<Buffer | undefined> => {
      documents.push(document);
      return this.#client.readBlob(document);
    };
    const target = await this.imageTarget(name);
    const parts = target && (await partsOf(target, read));
    if (parts?.blobs[0] !== id || ![...documents, ...parts.blobs].includes(digest))
      throw new Error(`that blob is no part of ${name}`);

    for (let offset = 0; ; offset += blobPieceBytes) {
      const piece = await this.#client.readBlob(digest, blobPieceBytes, offset);
      if (piece === undefined) throw new Error(`containerd has not kept the archives of all layers of ${name}`);
      yield piece;
      if (piece.length < blobPieceBytes) return;
    }
  }

  /** Whether any blob has come from a repository since then. A pull stores its manifest at once if the registry answers. */
  async hasPulledSince(repository: string, timeMs: number): Promise<boolean> {
    const [registry = '', ...path] = repository.split('/');
    const label = `containerd.io/distribution.source.${registry.replace(/:\d+$|[[\]]/g, '')}`;
    const recent = (await this.#client.blobs()).filter(
      ({ createdAt }) => Number(createdAt?.seconds) + 1 > timeMs / 1000,
    );
    return recent.some(({ labels }) => labels[label]?.split(',').includes(path.join('/')));
  }

  findDamage(image: string): Promise<string | undefined> {
    return findImageDamage(this.#client, this, image);
  }

  /** Removes the records of blobs whose file is gone: containerd would never fetch those again. */
  async removeLostBlobs(): Promise<void> {
    const blobs = await this.#client.blobs();
    const lost: string[] = [];
    for (const { digest } of blobs) if ((await this.#client.readBlob(digest, 1)) === undefined) lost.push(digest);
    if (lost.length === 0) return;
    // A power cut loses only the latest files. Without their records, containerd would delete the others when they are back.
    if (lost.length === blobs.length && (await this.#client.imageTargets()).size > 0)
      throw new Error(
        "containerd's directory io.containerd.content.v1.content has no file of any image: if it belongs on another disk, mount that and restart",
      );
    for (const digest of lost) await this.#client.removeBlob(digest);
  }

  async images(): Promise<StoredImage[]> {
    // The names first: a pull stores them last, so an image that arrives meanwhile does not look incomplete.
    const targets = [...(await this.#client.imageTargets())];
    const labels = new Map((await this.#client.blobs()).map(({ digest, labels }) => [digest, labels]));
    const snapshots = new Set((await this.snapshots()).map(({ key }) => key));
    const images: StoredImage[] = [];
    for (const [digest, target] of new Map(targets.map(([, target]) => [target.digest, target]))) {
      const names = targets.filter(([, other]) => other.digest === digest).map(([name]) => name);
      const parts = await partsOf(target, (blob) => this.#client.readBlob(blob));
      images.push({
        digest,
        names,
        isComplete: parts?.topLayer !== undefined && parts.blobs.every((blob) => labels.has(blob)),
        isUnpacked: parts?.topLayer !== undefined && snapshots.has(parts.topLayer),
        isPulled: names.some((name) => isPulledAs(name, digest, labels.get(digest))),
        // An unknown snapshotter may fetch layers on demand, and its images would all look incomplete.
        ...((parts === undefined || !this.#knowsSnapshotter) && leftAlone),
      });
    }
    return images;
  }

  /** Unpacking is the work of containerd's client, so ctr does it. */
  async unpackImage({ digest }: Pick<StoredImage, 'digest'>): Promise<void> {
    const args = argv`--namespace k8s.io --address ${this.#socket} snapshots unpack ${digest}`;
    const env = { ...process.env, CONTAINERD_SNAPSHOTTER: this.#snapshotter };
    await runProgram('ctr', argv`${args}`, { env, timeoutMs: slowDiskTimeoutMs, signal: this.#signal });
  }

  async removeImage({ names }: StoredImage): Promise<void> {
    for (const name of names) await this.#client.removeImageName(name);
  }

  /** Writes the layers to disk. A containerd in another mount namespace has them where this process cannot name them. */
  async sync(): Promise<void> {
    const args = existsSync(this.#directory) ? argv`-f ${this.#directory}` : [];
    await runProgram('sync', argv`${args}`, { timeoutMs: slowDiskTimeoutMs, signal: this.#signal });
  }

  close(): void {
    this.#client.close();
  }
}
