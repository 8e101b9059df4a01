import { readFile } from 'node:fs/promises';
import { ContainerState, PodSandboxState } from '../../../proto/generated/cri/runtime/v1/api.ts';
import { isMountPoint } from '../../host/mount-table.ts';
import { errorMessage, ifMissing } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import { Mutex } from '../../lib/mutex.ts';
import { isDiskFull, replaceFileAsync } from '../../lib/replace-file.ts';
import type { ContainerRuntime } from '../runtime/runtime.ts';
import type { Snapshot } from './containerd-client.ts';
import { type ContainerdStore, checkPrefix, type StoredImage } from './containerd-store.ts';
import { isShipped } from './reference.ts';

export interface DurableLayersOptions {
  readonly store: ContainerdStore;
  readonly runtime: Pick<ContainerRuntime, 'listContainers' | 'listPodSandboxes' | 'imageLayers'>;
  /** The ids of the images that an administrator has imported. */
  readonly importedIds: () => ReadonlySet<string>;
  /** Where the record is kept. */
  readonly file: string;
  readonly logger: Logger;
}

interface LayerRecord {
  /** The layers that are whole and on disk. */
  readonly synced: readonly string[];
  /** A pull or an import was in flight, so every other layer may be torn. */
  readonly isUnpacking: boolean;
}

/** Makes the next `recover` unpack every layer again. `file` is the record. */
export async function doubtAllLayers(file: string): Promise<void> {
  const record: LayerRecord = { synced: [], isUnpacking: true };
  await replaceFileAsync(file, JSON.stringify(record), 0o600);
}

const layersOf = (snapshots: readonly Snapshot[]): string[] =>
  snapshots.filter(({ isLayer }) => isLayer).map(({ key }) => key);

function chainOf(snapshots: readonly Snapshot[], key: string | undefined): string[] {
  const snapshot = snapshots.find((one) => one.key === key);
  return snapshot === undefined ? [] : [snapshot.key, ...chainOf(snapshots, snapshot.parent)];
}

/** Children first, the order in which they can be removed. */
const descendantsOf = (snapshots: readonly Snapshot[], key: string): Snapshot[] =>
  snapshots.filter(({ parent }) => parent === key).flatMap((child) => [...descendantsOf(snapshots, child.key), child]);

/**
 * Keeps images whole across power cuts. containerd records a layer as unpacked while its files are only in the page cache, and never
 * unpacks it again. Its blobs are synced, so a layer in doubt can be made again without a registry.
 */
export class DurableLayers {
  readonly #options: DurableLayersOptions;
  readonly #mutex = new Mutex();
  #synced = new Set<string>();
  /** Could not be repaired yet. They stay out of the record, so the next start tries again. */
  readonly #damaged = new Set<string>();
  #unpacking = 0;

  constructor(options: DurableLayersOptions) {
    this.#options = options;
  }

  /** Repairs what a power cut has left. To be called before any pod starts. The image `vital` is checked even if it was synced. */
  async recover(vital?: string): Promise<void> {
    const { store, runtime } = this.#options;
    const { synced, isUnpacking } = await this.#read();
    const doubted = vital === undefined || isUnpacking ? undefined : await runtime.imageLayers(vital);
    this.#synced = new Set(synced.filter((key) => key !== doubted));
    const snapshots = await store.snapshots();
    for (const { key } of snapshots) if (key.startsWith(checkPrefix)) await store.removeSnapshot(key);
    const unknown = layersOf(snapshots).filter((key) => !this.#synced.has(key));
    if (unknown.length === 0 && !isUnpacking) return;
    // Others unpack too, such as nerdctl and earlier releases.
    const tops = unknown.filter((key) => !snapshots.some(({ isLayer, parent }) => isLayer && parent === key));
    const suspects = isUnpacking ? unknown : await this.#shrunken(tops.map((key) => chainOf(snapshots, key)));
    for (const key of suspects) this.#damaged.add(key);
    await this.#sync(snapshots);
    await store.removeLostBlobs();
    if (isUnpacking || suspects.length > 0) await this.#unpackAgain(snapshots, suspects, true);
    else await this.#write();
  }

  /** Runs a pull or an import, and resolves when its layers are on disk. */
  async whileUnpacking<T>(task: () => Promise<T>): Promise<T> {
    await this.#mutex.run(async () => {
      // A layer that was removed may be unpacked again.
      const present = layersOf(await this.#options.store.snapshots());
      this.#synced = new Set(present.filter((key) => this.#synced.has(key)));
      await this.#write(true);
      this.#unpacking++;
    });
    try {
      return await task();
    } finally {
      // Also after a failure: the next attempt builds on the layers of this one.
      await this.#mutex.run(async () => {
        this.#unpacking--;
        await this.#sync(await this.#options.store.snapshots());
        await this.#write();
      });
    }
  }

  /** Unpacks the damaged layers of an image again. Returns false if one stays damaged, as under a running container. */
  async repair(image: string): Promise<boolean> {
    const { store, runtime } = this.#options;
    const snapshots = await store.snapshots();
    const chain = chainOf(snapshots, await runtime.imageLayers(image));
    const damaged = chain.length === 0 ? [] : await store.shrunkenLayers([chain]);
    if (damaged.length > 0) await this.#unpackAgain(snapshots, damaged, false);
    return !damaged.some((key) => this.#damaged.has(key));
  }

  /** A chain that cannot be measured is kept, but stays out of the record. */
  async #shrunken(chains: readonly string[][]): Promise<string[]> {
    const { store, logger } = this.#options;
    const shrunken: string[] = [];
    for (const chain of chains) {
      try {
        shrunken.push(...(await store.shrunkenLayers([chain])));
      } catch (err) {
        logger.warn({ err, layer: chain[0] }, 'cannot check an image layer: it is checked again at the next start');
        for (const key of chain) if (!this.#synced.has(key)) this.#damaged.add(key);
      }
    }
    return shrunken;
  }

  async #unpackAgain(snapshots: readonly Snapshot[], layers: readonly string[], isStarting: boolean): Promise<void> {
    const { store, logger } = this.#options;
    const inUse = await this.#inUse(snapshots, isStarting);
    const onlyCopies = await this.#onlyCopies();
    const doomed = new Set<Snapshot>();
    for (const layer of layers) {
      const affected = [...descendantsOf(snapshots, layer), ...snapshots.filter(({ key }) => key === layer)];
      const images = affected.flatMap(({ key }) => onlyCopies.get(key) ?? []);
      this.#damaged.add(layer);
      if (affected.some(({ key }) => inUse.has(key)))
        logger.warn({ layer }, 'an image layer in use may be damaged: it is checked again at the next start');
      else if (images.length > 0)
        logger.warn({ layer, images }, 'an image layer may be damaged, and is the only copy: import its images again');
      else for (const snapshot of affected) doomed.add(snapshot);
    }
    for (const key of [...layers, ...layersOf([...doomed])]) this.#synced.delete(key);
    await this.whileUnpacking(async () => {
      if (doomed.size > 0) logger.warn({ layers }, 'image layers may be damaged by a power cut: unpacking them again');
      // One bad image must not keep the others from their repair.
      const failures: unknown[] = [];
      const fail = (error: unknown): void => void failures.push(error);
      for (const snapshot of doomed) {
        const removal = snapshot.isLayer ? store.removeLayer(snapshot) : store.removeSnapshot(snapshot.key);
        await removal.then(() => this.#damaged.delete(snapshot.key), fail);
      }
      for (const image of await store.images()) if (!image.isUnpacked) await this.#restore(image).catch(fail);
      if (failures.length > 0) throw new AggregateError(failures, failures.map(errorMessage).join('; '));
    });
  }

  async #restore(image: StoredImage): Promise<void> {
    const { store, logger } = this.#options;
    if (image.isComplete) await store.unpackImage(image);
    else if (this.#isReplaceable(image)) {
      await store.removeImage(image);
      logger.warn({ image: image.names }, 'removed an incomplete image, so that it is fetched again');
    } else logger.warn({ image: image.names }, 'an imported image is incomplete: import it again, or remove it');
  }

  /** Whether the node can get the image again by itself. */
  #isReplaceable({ names, isPulled }: StoredImage): boolean {
    return names.some(isShipped) || (isPulled && !names.some((name) => this.#options.importedIds().has(name)));
  }

  /** The names of the images that can be neither unpacked nor fetched again, by their top layer. */
  async #onlyCopies(): Promise<Map<string | undefined, readonly string[]>> {
    const { store, runtime } = this.#options;
    const found = new Map<string | undefined, readonly string[]>();
    for (const image of await store.images())
      if (!image.isComplete && !this.#isReplaceable(image))
        found.set(await runtime.imageLayers(image.names[0]!), image.names);
    return found;
  }

  /** Once pods are being started, a snapshot without a known owner may be about to get one. */
  async #inUse(snapshots: readonly Snapshot[], isStarting: boolean): Promise<Set<string>> {
    const { runtime } = this.#options;
    const sandboxes = await runtime.listPodSandboxes();
    const isLive = new Map(sandboxes.map(({ id, state }) => [id, state === PodSandboxState.SANDBOX_READY]));
    for (const { id, state, podSandboxId } of await runtime.listContainers()) {
      const mayStart = state !== ContainerState.CONTAINER_EXITED && isLive.get(podSandboxId) === true;
      isLive.set(id, state === ContainerState.CONTAINER_RUNNING || mayStart);
    }
    const inUse = new Set<string>();
    for (const { key } of snapshots.filter(({ isLayer }) => !isLayer))
      if (key.startsWith('/') ? await isMountPoint(key) : (isLive.get(key) ?? !isStarting)) inUse.add(key);
    return inUse;
  }

  async #sync(snapshots: readonly Snapshot[]): Promise<void> {
    const layers = layersOf(snapshots).filter((key) => !this.#damaged.has(key));
    if (layers.some((key) => !this.#synced.has(key))) await this.#options.store.sync();
    this.#synced = new Set(layers);
  }

  async #read(): Promise<LayerRecord> {
    const { file, logger } = this.#options;
    try {
      const { synced = [], isUnpacking } = JSON.parse(
        await readFile(file, 'utf8').catch(ifMissing('{}')),
      ) as Partial<LayerRecord>;
      return { synced: [...synced], isUnpacking: isUnpacking === true };
    } catch (err) {
      logger.warn({ err, file }, 'cannot read the record of image layers: checking them all');
      return { synced: [], isUnpacking: false };
    }
  }

  async #write(isUnpacking = this.#unpacking > 0): Promise<void> {
    const { file, logger } = this.#options;
    const record: LayerRecord = { synced: [...this.#synced], isUnpacking };
    await replaceFileAsync(file, JSON.stringify(record), 0o600, { directoryMode: 0o755 }).catch((err: unknown) => {
      // Layers that the record lacks are checked at the next start.
      if (!isDiskFull(err)) throw err;
      logger.warn({ err }, 'the disk is full: cannot record which image layers are synced');
    });
  }
}
