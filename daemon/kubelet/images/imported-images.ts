import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ImportedBuild } from '../../apimachinery/balsa/image-sharing.ts';
import { labels } from '../../host/container-labels.ts';
import { errorMessage } from '../../lib/errors.ts';
import { own } from '../../lib/own-keys.ts';
import { replaceFile } from '../../lib/replace-file.ts';
import { pollUntil } from '../../lib/retry.ts';
import type { ContainerRuntime, Image } from '../runtime/runtime.ts';
import { type ArchiveImage, checkedName, ImageRequestError } from './archive-index.ts';
import type { DurableLayers } from './durable-layers.ts';
import type { ImageStore } from './image-store.ts';
import type { PullRecords } from './pull-records.ts';
import { fullImageName, isShipped } from './reference.ts';

export interface ImportedImagesOptions {
  readonly runtime: ContainerRuntime;
  /** Undefined for a runtime that Balsa does not know. */
  readonly store: ImageStore | undefined;
  readonly layers?: DurableLayers | undefined;
  readonly pullRecords: PullRecords;
  /** Where the record is kept. */
  readonly file: string;
  /** Pods that wait for an image should try again. */
  readonly onImport: () => void;
}

export interface ImageSummary {
  readonly name: string;
  readonly id: string;
  readonly bytes: number;
  readonly isImported: boolean;
}

/** A file of the images directory, as it was when it was imported. */
export interface ArchiveFile {
  readonly name: string;
  readonly stamp: string;
}

interface ImportRequest {
  readonly name?: string | undefined;
  readonly archive?: ArchiveFile;
  /** For images that another node pulled: who may use them. They count as pulled here too, and so not as imported. */
  readonly grants?: readonly string[] | undefined;
  /** Default: now. A copy from another node keeps the time of the original. */
  readonly importedAt?: number;
  readonly isCopy?: boolean;
  readonly signal: AbortSignal;
}

interface ImportRecord {
  readonly format: 1;
  /** The id that each name had when it was imported. */
  readonly images: Readonly<Record<string, string>>;
  /** Lacks the names that were imported before 0.5.0. */
  readonly builds?: Readonly<Record<string, ImportedBuild>>;
  readonly archives: Readonly<Record<string, { readonly stamp: string; readonly names: readonly string[] }>>;
}

const runningState = 1;
const listedTimeoutMs = 30_000;

function refuseShipped(names: readonly string[]): void {
  const shipped = names.find(isShipped);
  if (shipped !== undefined)
    throw new ImageRequestError(`${shipped} comes with Balsa, and cannot be replaced or removed`);
}

export const importRecordFile = (dataDir: string): string => join(dataDir, 'kubelet/imported-images.json');

function readRecord(file: string): ImportRecord {
  if (!existsSync(file)) return { format: 1, images: {}, archives: {} };
  try {
    return JSON.parse(readFileSync(file, 'utf8')) as ImportRecord;
  } catch (cause) {
    throw new Error(`cannot read ${file}: ${errorMessage(cause)}; remove it and import the images again`, { cause });
  }
}

export const importedIds = (file: string): Set<string> => new Set(Object.values(readRecord(file).images));

/** The imported names that came neither from another node nor from a file of the images directory. */
export function uploadedNames(file: string): string[] {
  const { images, builds, archives } = readRecord(file);
  const preloaded = Object.values(archives).flatMap(({ names }) => names);
  return Object.keys(images).filter((name) => !preloaded.includes(name) && !own(builds, name)?.isCopy);
}

/**
 * The images that an administrator has loaded onto this node. They might be in no registry, so they are never pulled or garbage
 * collected. The record is our own, because an older containerd does not report an image that is pinned after its import.
 */
export class ImportedImages {
  readonly #options: ImportedImagesOptions;

  constructor(options: ImportedImagesOptions) {
    this.#options = options;
  }

  /** The id that `name` had when it was imported, if it was. */
  idOf(name: string): string | undefined {
    try {
      return own(this.#read().images, fullImageName(name) ?? '');
    } catch {
      return undefined; // Garbage collection reports the damaged record; pods must still start.
    }
  }

  /** The import of a full name, if the image `id` that the name means now came by it. */
  buildOf(name: string, id: string): ImportedBuild | undefined {
    if (this.idOf(name) !== id) return undefined;
    // CRI-O's ids lack the algorithm. Those of Docker may be digests of manifests, and so none of the recorded ids.
    const digest = id.replace(/^(sha256:)?/, 'sha256:');
    const { ids = [digest], importedAt = 0, isCopy } = own(this.#read().builds, name) ?? {};
    return { ids: ids.includes(digest) ? [digest] : ids, importedAt, isCopy };
  }

  /** The ids that garbage collection must leave. Throws if that is not known. */
  ids(): Set<string> {
    return importedIds(this.#options.file);
  }

  async list(): Promise<ImageSummary[]> {
    const images = await this.#options.runtime.listImages();
    const namesOf = ({ repoTags, repoDigests }: Image): string[] =>
      repoTags.length > 0 ? repoTags : [repoDigests[0] ?? ''];
    const imported = this.#read().images;
    return images.flatMap((image) =>
      namesOf(image).map((name) => ({
        name,
        id: image.id,
        bytes: Number(image.size),
        isImported: own(imported, name) === image.id,
      })),
    );
  }

  /** Whether this file has been imported, and its images are still there. */
  async hasArchive({ name, stamp }: ArchiveFile): Promise<boolean> {
    const known = own(this.#read().archives, name);
    if (known?.stamp !== stamp) return false;
    const present = await Promise.all(known.names.map((image) => this.#options.runtime.imageStatus(image)));
    return !present.includes(undefined);
  }

  /** Rejects with ImageRequestError for what is wrong with the archive. */
  async import(
    input: AsyncIterable<Buffer>,
    { name, archive, grants, importedAt = Date.now(), isCopy, signal }: ImportRequest,
  ): Promise<ImageSummary[]> {
    const store = this.#store();
    if (name !== undefined) refuseShipped([checkedName(name)]);
    let found: readonly ArchiveImage[] = [];
    const { layers, runtime, pullRecords } = this.#options;
    const onImages = async (images: readonly ArchiveImage[]): Promise<void> => {
      refuseShipped(images.map((image) => image.name));
      found = images;
      if (grants !== undefined) for (const id of images.flatMap(({ ids }) => ids)) await pullRecords.grant(id, grants);
    };
    const earlier = new Set((await runtime.listImages()).map(({ id }) => id));
    const unpack = (): Promise<void> => store.load(input, { name, onImages, signal });
    await (layers?.whileUnpacking(unpack) ?? unpack());
    const imported: ImageSummary[] = [];
    for (const image of found) {
      const { id, size } = await this.#listed(image);
      // containerd keeps the layers that it has, whatever is in them.
      if (earlier.has(id) && (await layers?.repair(id)) === false)
        throw new Error(
          `the files of ${image.name} on this node are damaged and in use: stop its pods and import it again, or reboot`,
        );
      // CRI-O's ids lack the algorithm.
      if (grants !== undefined) await pullRecords.grant(id, grants);
      imported.push({ name: image.name, id, bytes: Number(size), isImported: grants === undefined });
    }
    const names = found.map((image) => image.name);
    const record = this.#read();
    if (grants === undefined)
      this.#write({
        format: 1,
        images: { ...record.images, ...Object.fromEntries(imported.map((image) => [image.name, image.id])) },
        builds: {
          ...record.builds,
          ...Object.fromEntries(found.map((image) => [image.name, { ids: image.ids, importedAt, isCopy }])),
        },
        archives: { ...record.archives, ...(archive && { [archive.name]: { stamp: archive.stamp, names } }) },
      });
    this.#options.onImport();
    return imported;
  }

  /** Removes one name, and the image with its last name. Resolves to the full name, or to undefined if the node lacks it. */
  async remove(written: string): Promise<string | undefined> {
    const { runtime } = this.#options;
    const name = checkedName(written);
    refuseShipped([name]);
    const image = await runtime.imageStatus(name);
    if (image !== undefined) {
      const refs = [image.id, ...image.repoDigests];
      const user = (await runtime.listContainers()).find(
        ({ state, imageRef }) => state === runningState && refs.includes(imageRef),
      );
      if (image.repoTags.some((tag) => tag !== name)) await this.#store().untag(name);
      else if (user === undefined) await runtime.removeImage(image.id);
      else
        throw new ImageRequestError(
          `${name} is in use by the pod ${user.labels[labels.podNamespace]}/${user.labels[labels.podName]}`,
        );
    }
    const record = this.#read();
    if (own(record.images, name) !== undefined)
      this.#write({
        ...record,
        images: Object.fromEntries(Object.entries(record.images).filter(([key]) => key !== name)),
        builds: Object.fromEntries(Object.entries(record.builds ?? {}).filter(([key]) => key !== name)),
      });
    return image && name;
  }

  #store(): ImageStore {
    const { store } = this.#options;
    if (store === undefined)
      throw new ImageRequestError(
        "this node's runtime is not containerd, CRI-O or Docker: use that runtime's own tools",
      );
    return store;
  }

  async #listed({ name, ids }: ArchiveImage): Promise<Image> {
    const { runtime } = this.#options;
    const find = async (): Promise<Image | undefined> => {
      const image = await runtime.imageStatus(name);
      return image !== undefined && (!this.#store().listsLate || ids.includes(image.id)) ? image : undefined;
    };
    const listed = await pollUntil(find, { intervalMs: 50, timeoutMs: listedTimeoutMs });
    if (listed !== undefined) return listed;
    throw new Error(`the runtime does not list ${name} after its import`);
  }

  #read(): ImportRecord {
    return readRecord(this.#options.file);
  }

  #write(record: ImportRecord): void {
    replaceFile(this.#options.file, JSON.stringify(record), 0o600);
  }
}
