import { statfs } from 'node:fs/promises';
import type { ImageGcPolicy } from '../../config/kubelet-settings.ts';
import type { Logger } from '../../lib/logger.ts';
import type { ContainerRuntime, Image } from '../runtime/runtime.ts';
import { fullImageName } from './reference.ts';

export interface DiskUsage {
  readonly capacity: number;
  readonly available: number;
}

export async function diskUsage(path: string): Promise<DiskUsage> {
  const { bsize, blocks, bavail } = await statfs(path);
  return { capacity: bsize * blocks, available: bsize * bavail };
}

const usedPercent = ({ capacity, available }: DiskUsage): number =>
  capacity === 0 ? 0 : 100 - Math.floor((available * 100) / capacity);

/** Images that come with the node cannot be pulled again, and older runtimes do not report them as pinned. */
const isShipped = (name: string): boolean => name.startsWith('balsa.local/');

/** containerd reports the size of an image's archives, and also keeps its layers unpacked. */
const diskBytesPerImageByte = 3;

interface ImageRecord {
  readonly firstSeen: number;
  lastUsed: number;
  /** A pod of this node names the image, or did so during the present disk pressure. */
  isNeeded?: boolean;
}

/** Frees space by removing images that no container uses, least recently used first; pinned ones stay. */
export class ImageGarbageCollector {
  readonly #runtime: ContainerRuntime;
  readonly #policy: ImageGcPolicy;
  readonly #usage: () => Promise<DiskUsage>;
  readonly #pinned: ReadonlySet<string>;
  readonly #importedIds: () => ReadonlySet<string>;
  readonly #podImages: () => readonly string[];
  readonly #hasDiskPressure: () => boolean;
  readonly #logger: Logger;
  readonly #records = new Map<string, ImageRecord>();
  #lastPercent: number | undefined;

  constructor(options: {
    runtime: ContainerRuntime;
    usage: () => Promise<DiskUsage>;
    /** Names that stay whatever the runtime says, such as the pause image's. */
    pinned: readonly string[];
    /** Imported images might be in no registry, so they are kept. */
    importedIds?: () => ReadonlySet<string>;
    /** The full names of the images of this node's pods, also of those that wait or were evicted. */
    podImages?: () => readonly string[];
    hasDiskPressure?: () => boolean;
    logger: Logger;
    policy: ImageGcPolicy;
  }) {
    this.#runtime = options.runtime;
    this.#usage = options.usage;
    this.#pinned = new Set(options.pinned);
    this.#importedIds = options.importedIds ?? (() => new Set());
    this.#podImages = options.podImages ?? (() => []);
    this.#hasDiskPressure = options.hasDiskPressure ?? (() => false);
    this.#logger = options.logger;
    this.#policy = options.policy;
  }

  /** Notes which images are in use; called regularly so that ages are known when space runs out. */
  async observe(now: number = performance.now()): Promise<readonly Image[]> {
    const [images, containers] = await Promise.all([this.#runtime.listImages(), this.#runtime.listContainers()]);
    const used = new Set(containers.flatMap(({ imageId, imageRef, image }) => [imageId, imageRef, image?.image ?? '']));
    const present = new Set(images.map(({ id }) => id));
    for (const id of this.#records.keys()) if (!present.has(id)) this.#records.delete(id);
    const imported = this.#importedIds();
    const named = new Set(this.#podImages());
    return images.filter((image) => {
      const record: ImageRecord = this.#records.get(image.id) ?? { firstSeen: now, lastUsed: 0 };
      this.#records.set(image.id, record);
      const names = [image.id, ...image.repoTags, ...image.repoDigests];
      const inUse = names.some((name) => used.has(name));
      if (inUse) record.lastUsed = Math.max(0, now);
      // An evicted pod may be deleted at once, while its replacement waits for the pressure to end.
      if (names.some((name) => named.has(fullImageName(name) ?? name))) record.isNeeded = true;
      else if (!this.#hasDiskPressure()) record.isNeeded = false;
      return (
        !inUse &&
        !imported.has(image.id) &&
        !image.pinned &&
        !names.some((name) => this.#pinned.has(name) || isShipped(name))
      );
    });
  }

  /**
   * Removes images when the disk is fuller than the threshold, or `force` asks for all that can go (eviction does). Resolves
   * to the bytes freed and the bytes there were to free. The images that pods need stay.
   */
  async collect(force = false, now: number = performance.now()): Promise<{ freed: number; wanted: number }> {
    const unused = await this.observe(now);
    const { capacity, available } = await this.#usage();
    const percent = usedPercent({ capacity, available });
    const { highThreshold } = this.#policy;
    if (!force && (highThreshold === 100 || percent < highThreshold)) return { freed: 0, wanted: 0 };
    const wanted = force
      ? Number.POSITIVE_INFINITY
      : Math.floor((capacity * (100 - this.#policy.lowThreshold)) / 100) - available;
    const spare = this.#inRemovalOrder(unused, now).filter(({ id }) => !this.#records.get(id)?.isNeeded);
    const freed = await this.#remove(spare, wanted);
    return { freed, wanted: Number.isFinite(wanted) ? wanted : freed };
  }

  /**
   * Collects if the disk is fuller than at the last call, and otherwise does not call the runtime.
   *
   * An image's age counts from when the collector first saw it. If it looked only every few minutes, a series of rollouts
   * would fill the disk with images that all seem too young to go, and running pods would be evicted in their place.
   */
  async collectIfDiskHasGrown(now: number = performance.now()): Promise<void> {
    const percent = usedPercent(await this.#usage());
    if (percent > (this.#lastPercent ?? percent)) await this.collect(false, now);
    this.#lastPercent = percent;
  }

  /**
   * Removes the images that pods need too, but only if that can free `missingBytes`. Otherwise the shortage would stay,
   * and a node without its registry could not start those pods after it. Resolves to the bytes freed.
   */
  async endShortage(missingBytes: number, now: number = performance.now()): Promise<number> {
    const candidates = this.#inRemovalOrder(await this.observe(now), now);
    const wanted = missingBytes / diskBytesPerImageByte;
    const removable = candidates.reduce((sum, { size }) => sum + Number(size), 0);
    return removable < wanted ? 0 : this.#remove(candidates, wanted);
  }

  #inRemovalOrder(unused: readonly Image[], now: number): Image[] {
    const record = (image: Image): ImageRecord => this.#records.get(image.id) ?? { firstSeen: now, lastUsed: now };
    return unused
      .filter((image) => now - record(image).firstSeen >= this.#policy.minimumAgeMs)
      .sort((a, b) => record(a).lastUsed - record(b).lastUsed || record(a).firstSeen - record(b).firstSeen);
  }

  async #remove(candidates: readonly Image[], wanted: number): Promise<number> {
    let freed = 0;
    for (const image of candidates) {
      if (freed >= wanted) break;
      try {
        await this.#runtime.removeImage(image.id);
      } catch (err) {
        // CRI-O and Docker refuse an image that is mounted as a volume, or used outside of pods.
        this.#logger.warn({ err, image: image.repoTags[0] ?? image.id }, 'cannot remove an unused image');
        continue;
      }
      this.#logger.info({ image: image.repoTags[0] ?? image.id, bytes: Number(image.size) }, 'removed an unused image');
      freed += Number(image.size);
    }
    return freed;
  }
}
