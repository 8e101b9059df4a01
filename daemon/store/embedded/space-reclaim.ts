import { statfs } from 'node:fs/promises';
import type { NativeStore } from './native.ts';

/** Shares of the quota: from where history is dropped early, by how much the store grows until the next time, and where it is urgent. */
const shares = { begin: 0.6, growth: 0.05, urgent: 0.85 } as const;
/** Deletions free nothing until their history is dropped, so a store that does not grow is tried again, too. */
const repeatMs = { urgent: 60_000, otherwise: 15 * 60_000 } as const;

/**
 * How far the files may grow beyond their size after the last rewrite. So rewrites cost in proportion to what clients
 * write. The bytes are many because a rewrite also copies the Raft log, which may hold 256 MiB of large objects.
 */
const slack = { factor: 1.5, bytes: 64 << 20 } as const;

const never = { bytes: 0, at: Number.NEGATIVE_INFINITY };

/** Gives back the space of past revisions, and keeps them from filling the quota: a few large objects that are written again and again do that within minutes. */
export class SpaceReclaim {
  readonly #store: NativeStore;
  readonly #directory: string;
  readonly #compact: (revision: number) => void;
  #polledRevision = 0;
  /** The compaction that was asked for. */
  #wantedRevision: number | undefined;
  #last = never;
  #seenCompaction: number | undefined;
  #rewrittenBytes = 0;
  #hasGrown = false;

  /** `compact` proposes a compaction. Any member may: each has a quota of its own. */
  constructor(store: NativeStore, directory: string, compact: (revision: number) => void) {
    this.#store = store;
    this.#directory = directory;
    this.#compact = compact;
  }

  /** One poll has the history dropped, up to the poll before it, which watchers have passed. The next one rewrites the files. */
  async poll(now: number): Promise<void> {
    const store = this.#store;
    const { dbSizeInUse, quotaBytes } = store.stats();
    const { revision, compactRevision } = store.state();
    const passed = this.#polledRevision;
    this.#polledRevision = revision;
    if (dbSizeInUse < quotaBytes * shares.begin) {
      [this.#last, this.#wantedRevision] = [never, undefined];
      return this.#rewriteAfterCompaction(compactRevision);
    }
    const waitMs = dbSizeInUse < quotaBytes * shares.urgent ? repeatMs.otherwise : repeatMs.urgent;
    const isDue = dbSizeInUse >= this.#last.bytes + quotaBytes * shares.growth || now >= this.#last.at + waitMs;
    if (passed === 0 || !isDue) return;
    this.#wantedRevision ??= passed;
    if (compactRevision < this.#wantedRevision) return this.#compact(passed);
    this.#wantedRevision = undefined;
    await this.#rewrite();
    this.#last = { bytes: store.stats().dbSizeInUse, at: now };
  }

  /**
   * A compaction only marks old revisions as deleted. Their keys ascend, so RocksDB seldom has a reason of its own to
   * rewrite the files that hold them, and a store with a few objects would grow to most of its quota.
   *
   * So the files are rewritten at a compaction if they have grown. They are rewritten at the next one too, because the
   * newest of that growth is still history the first time.
   */
  async #rewriteAfterCompaction(compactRevision: number): Promise<void> {
    const isNew = compactRevision > (this.#seenCompaction ?? compactRevision);
    this.#seenCompaction = compactRevision;
    if (!isNew) return;

    const hadGrown = this.#hasGrown;
    this.#hasGrown = this.#store.stats().dbSize > this.#rewrittenBytes * slack.factor + slack.bytes;
    if (this.#hasGrown || hadGrown) await this.#rewrite();
  }

  async #rewrite(): Promise<void> {
    const store = this.#store;
    await store.compactionFinished();
    // The new files are written before the old ones go.
    const { bavail, bsize } = await statfs(this.#directory);
    if (bavail * bsize <= store.stats().dbSize) return;
    await store.defragment();
    this.#rewrittenBytes = store.stats().dbSize;
  }
}
