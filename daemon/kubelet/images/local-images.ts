import { createReadStream, existsSync, readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { argv } from '../../lib/argv.ts';
import type { Logger } from '../../lib/logger.ts';
import { Mutex } from '../../lib/mutex.ts';
import { pollUntil } from '../../lib/retry.ts';
import { runProgram } from '../../lib/run-program.ts';
import { overrideRuntime } from '../runtime/override-runtime.ts';
import type { ContainerRuntime } from '../runtime/runtime.ts';
import type { DurableLayers } from './durable-layers.ts';
import type { ImageStore } from './image-store.ts';

/** A node does not start without these images, however slow its disk is. */
const importTimeoutMs = 600_000;
const copyTimeoutMs = 60_000;

/** Name of the image that holds a pod's namespaces open; `scripts/build-images.mjs` builds it. */
export const pauseImage = 'balsa.local/pause:1';

/** Where the build leaves the archives: beside the bundle, or in `dist/` when run from source. */
export function imagesDirectory(): string {
  const places = ['./images', '../../../dist/images'].map((path) => fileURLToPath(new URL(path, import.meta.url)));
  return places.find((path) => existsSync(`${path}/pause.tar`)) ?? (places[1] as string);
}

/** Images that ship with Balsa: where the archive is, and the ids of the names in it. */
export interface LocalImage {
  readonly archive: string;
  readonly ids: Readonly<Record<string, string>>;
}

/** Images built by `npm run build` into `directory` (`dist/images`). Throws when they have not been built. */
export function localImages(directory: string): readonly LocalImage[] {
  const file = `${directory}/images.json`;
  if (!existsSync(file)) throw new Error(`${file} is missing: run "npm run build"`);
  const contents = JSON.parse(readFileSync(file, 'utf8')) as Record<string, Record<string, string>>;
  return Object.entries(contents).map(([archive, ids]) => ({ archive: `${directory}/${archive}`, ids }));
}

export interface ImportOptions {
  readonly runtime: ContainerRuntime;
  /** Path of containerd's socket. */
  readonly socket: string;
  readonly images: readonly LocalImage[];
  readonly logger: Logger;
  readonly layers?: DurableLayers | undefined;
  readonly ctr?: string;
}

/**
 * Brings the images that ship with Balsa into containerd's CRI namespace, when any name of an archive is missing or another image, and pins
 * them so that image garbage collection leaves them alone. Rejects when an archive cannot be imported.
 */
export async function importLocalImages({ runtime, socket, images, logger, layers, ctr = 'ctr' }: ImportOptions) {
  const prefix = argv`--namespace k8s.io --address ${socket} images`;
  for (const { archive, ids } of images) {
    const names = Object.keys(ids);
    const present = await Promise.all(names.map((name) => runtime.imageStatus(name)));
    if (present.every((image, index) => image !== undefined && image.id === ids[names[index] ?? ''])) continue;
    const unpack = (): Promise<unknown> =>
      runProgram(ctr, argv`${prefix} import ${archive}`, { timeoutMs: importTimeoutMs });
    await (layers?.whileUnpacking(unpack) ?? unpack());
    for (const name of names) await runProgram(ctr, argv`${prefix} label ${name} io.cri-containerd.pinned=pinned`);
    await untilListed(runtime, ids);
    logger.info({ images: names }, 'imported images');
  }
}

/**
 * Loads the images that ship with Balsa into CRI-O or Docker, unless `isPresent` for all names of an archive. A failure is a warning,
 * as the runtime may have a pause image of its own.
 */
export async function loadLocalImages(
  { runtime, images, logger }: ImportOptions,
  store: ImageStore,
  // CRI-O's ids lack the algorithm.
  isPresent = (found: string, wanted: string): boolean => wanted.endsWith(found),
): Promise<void> {
  for (const { archive, ids } of images) {
    const names = Object.keys(ids);
    const found = await Promise.all(names.map((name) => runtime.imageStatus(name)));
    if (found.every((image, index) => image && isPresent(image.id, ids[names[index] ?? ''] ?? ''))) continue;
    const input = createReadStream(archive);
    await store.load(input, { onImages() {}, signal: AbortSignal.timeout(copyTimeoutMs) }).then(
      () => logger.info({ images: names }, 'imported images'),
      (err: unknown) => logger.warn({ err, images: names }, 'cannot import the built-in images'),
    );
    input.destroy();
  }
}

/** Returns a runtime that calls `restore` before it creates a sandbox, if the pause image is gone, as after `crictl rmi --prune`. */
export function restoringPauseImage(runtime: ContainerRuntime, restore: () => Promise<void>): ContainerRuntime {
  const oneAtATime = new Mutex();
  return overrideRuntime(runtime, {
    async runPodSandbox(config, handler) {
      if ((await runtime.imageStatus(pauseImage)) === undefined) await oneAtATime.run(restore);
      return runtime.runPodSandbox(config, handler);
    },
  });
}

/** containerd's CRI service learns of imported images from events, a moment after `ctr` returns. */
async function untilListed(runtime: ContainerRuntime, ids: LocalImage['ids']): Promise<void> {
  for (const [name, id] of Object.entries(ids)) {
    const isListed = async (): Promise<boolean> => (await runtime.imageStatus(name))?.id === id;
    if (!(await pollUntil(isListed, { intervalMs: 50, maxAttempts: 101 })))
      throw new Error(`containerd does not list ${name} after its import`);
  }
}
