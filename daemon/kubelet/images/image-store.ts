// The image operations that CRI lacks, and that each runtime does in its own way.

import { createWriteStream } from 'node:fs';
import { mkdir, mkdtemp, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { argv } from '../../lib/argv.ts';
import { errorMessage } from '../../lib/errors.ts';
import { isInstalled } from '../../lib/program-path.ts';
import { runProgram } from '../../lib/run-program.ts';
import { callDocker, dockerResponse, openDockerRequest } from '../runtime/docker/docker-api.ts';
import type { ContainerRuntime } from '../runtime/runtime.ts';
import type { RuntimeTraits } from '../runtime/runtime-traits.ts';
import { type ArchiveImage, ImageRequestError } from './archive-index.ts';
import { type ArchiveOptions, copyArchive, ctrImages, importArchive } from './import-archive.ts';

export interface ImageStore {
  /** Resolves when the archive's images are unpacked. Rejects with ImageRequestError for what is wrong with the archive. */
  load(input: AsyncIterable<Buffer>, options: ArchiveOptions & { readonly signal: AbortSignal }): Promise<void>;
  /** Removes one of an image's names. */
  untag(name: string): Promise<unknown>;
  /** The runtime learns of an image a moment after `load`, and may list an earlier one of that name until then. */
  readonly listsLate?: true;
}

export interface ImageStoreOptions {
  readonly runtime: ContainerRuntime;
  readonly runtimeSocket: string;
  readonly dockerSocket: string;
  /** Takes copies of archives while they are imported. */
  readonly scratchDirectory: string;
}

const copyTimeoutMs = 3_600_000;

const containerdStore = ({ runtimeSocket: socket }: ImageStoreOptions): ImageStore => ({
  load: (input, options) => importArchive(input, { ...options, socket }),
  untag: (name) => runProgram('ctr', argv`${ctrImages(socket)} remove ${name}`),
  listsLate: true,
});

const dockerStore = ({ dockerSocket }: ImageStoreOptions): ImageStore => ({
  async load(input, options) {
    const request = openDockerRequest(dockerSocket, 'POST', '/images/load?quiet=1', options.signal);
    request.setHeader('Content-Type', 'application/x-tar');
    try {
      const sent = copyArchive(input, request, { ...options, format: 'docker' });
      const [, progress] = await Promise.all([sent, dockerResponse(request)]);
      // An error during the unpacking comes after the status, as one of the response's lines.
      const lines: { errorDetail?: { message: string } }[] = JSON.parse(`[${progress.trim().split('\n').join()}]`);
      for (const { errorDetail } of lines) if (errorDetail !== undefined) throw new Error(errorDetail.message);
    } catch (cause) {
      if (cause instanceof ImageRequestError) throw cause;
      throw new Error(`Docker at ${dockerSocket} did not import the archive: ${errorMessage(cause)}`, { cause });
    } finally {
      request.destroy();
    }
  },
  untag: (name) => callDocker(dockerSocket, 'DELETE', `/images/${name}`),
});

/** CRI-O takes no archive, but shares its storage with skopeo. */
const containersStorage = ({ runtime, scratchDirectory }: ImageStoreOptions): ImageStore => ({
  async load(input, options) {
    if (!isInstalled('skopeo')) throw new Error('CRI-O takes images through skopeo: install skopeo on this node');
    await mkdir(scratchDirectory, { recursive: true });
    const directory = await mkdtemp(join(scratchDirectory, 'archive-'));
    const output = createWriteStream(join(directory, 'images.tar'));
    try {
      let found: readonly ArchiveImage[] = [];
      const onImages = (images: readonly ArchiveImage[]): unknown => {
        found = images;
        return options.onImages(images);
      };
      await copyArchive(input, output, { name: options.name, onImages, format: 'docker' });
      for (const { name } of found) {
        const args = argv`--insecure-policy copy docker-archive:images.tar:${name} containers-storage:${name}`;
        await runProgram('skopeo', argv`${args}`, { cwd: directory, timeoutMs: copyTimeoutMs, signal: options.signal });
      }
    } finally {
      output.destroy();
      await rm(directory, { recursive: true, force: true });
    }
  },
  untag: (name) => runtime.removeImage(name),
});

const stores = { ctr: containerdStore, 'docker-daemon': dockerStore, 'containers-storage': containersStorage };

/** Undefined for a runtime that Balsa does not know. */
export async function openImageStore(
  { imageImport }: RuntimeTraits,
  options: ImageStoreOptions,
): Promise<ImageStore | undefined> {
  if (imageImport === undefined) return undefined;
  await rm(options.scratchDirectory, { recursive: true, force: true });
  return stores[imageImport](options);
}
