import { measureDirectories } from '../../host/disk-usage.ts';
import { within } from '../../lib/bounded-wait.ts';
import type { Logger } from '../../lib/logger.ts';

const maxAgeMs = 60_000;
/** A request waits this long for a measurement, and then gets the previous one. */
const waitMs = 5000;

export interface DirectorySize {
  readonly usedBytes: number;
  readonly inodesUsed: number;
}

/** Measures directories when somebody asks: at most once a minute, unless there are new ones. */
export class DirectorySizes {
  readonly #logger: Logger;
  /** The measured sizes. An undefined value means that the directory was not found. */
  #sizes = new Map<string, DirectorySize | undefined>();
  #measuredAt = Number.NEGATIVE_INFINITY;
  #measuring: Promise<void> | undefined;

  constructor(logger: Logger) {
    this.#logger = logger;
  }

  async of(paths: readonly string[]): Promise<ReadonlyMap<string, DirectorySize | undefined>> {
    const isOld = performance.now() - this.#measuredAt > maxAgeMs;
    const wanted = isOld ? paths : paths.filter((path) => !this.#sizes.has(path));
    if (wanted.length === 0) return this.#sizes;
    this.#measuring ??= this.#measure(wanted, isOld)
      .catch((err: unknown) => this.#logger.warn({ err }, 'cannot measure the volumes and logs of pods'))
      .finally(() => {
        this.#measuring = undefined;
      });
    await within(waitMs, this.#measuring, { ref: false });
    return this.#sizes;
  }

  async #measure(paths: readonly string[], areAll: boolean): Promise<void> {
    const { sizes: bytes } = await measureDirectories(paths, 'bytes');
    const { sizes: inodes } = await measureDirectories(paths, 'inodes');
    if (areAll) [this.#sizes, this.#measuredAt] = [new Map(), performance.now()];
    for (const path of paths) {
      const usedBytes = bytes.get(path);
      this.#sizes.set(path, usedBytes === undefined ? undefined : { usedBytes, inodesUsed: inodes.get(path) ?? 0 });
    }
  }
}
