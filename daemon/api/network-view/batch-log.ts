import { cacheBytes } from '../../lib/bounded-cache.ts';

/** The encoded changes of a range of revisions, which ends at `revision` and begins after the batch before. */
export interface Batch {
  readonly revision: number;
  readonly frames: readonly Buffer[];
}

const maxLogBytes = Math.min(4 * 2 ** 20, cacheBytes.medium);
const frameOverheadBytes = 256;

export function bytesOf(batches: readonly Batch[]): number {
  let bytes = 0;
  for (const { frames } of batches) for (const frame of frames) bytes += frame.length + frameOverheadBytes;
  return bytes;
}

/** The recent batches of one view. Watchers read them in place, so a slow watcher holds no memory of its own. */
export class BatchLog {
  readonly #batches: Batch[] = [];
  #bytes = 0;
  /** The log has every change after this revision. */
  floor: number;
  /** The log has every change up to this revision. */
  revision: number;

  constructor(revision: number) {
    this.floor = revision;
    this.revision = revision;
  }

  append(batch: Batch): void {
    this.#batches.push(batch);
    this.#bytes += bytesOf([batch]);
    this.revision = batch.revision;
    while (this.#bytes > maxLogBytes && this.#batches.length > 1) {
      const oldest = this.#batches.shift()!;
      this.#bytes -= bytesOf([oldest]);
      this.floor = oldest.revision;
    }
  }

  /** Adds the changes from after `floor` up to the present floor. */
  prepend(floor: number, batch: Batch): void {
    this.#batches.unshift(batch);
    this.#bytes += bytesOf([batch]);
    this.floor = floor;
  }

  /** Returns the batches that a client at `revision` lacks, or undefined if the log does not reach back that far. */
  since(revision: number): Batch[] | undefined {
    if (revision < this.floor) return undefined;
    return this.#batches.slice(this.#batches.findLastIndex((batch) => batch.revision <= revision) + 1);
  }
}
