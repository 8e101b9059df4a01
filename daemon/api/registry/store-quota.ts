import type { Logger } from '../../lib/logger.ts';
import { every, type Periodic } from '../../lib/periodic.ts';
import type { Store } from '../../store/store.ts';

/** The rest of the quota is kept for running workloads: beyond the quota the store refuses every write, until an administrator acts. */
const usableShare = 0.9;
const pollMs = 5000;
/** Shares of the quota: written between two reads of the store's size, and by one writer between two polls while the store is full. */
const shares = { perRead: 1 / 100, perWriter: 1 / 500 } as const;

/** Follows how near the store is to its own quota, which counts bytes on disk and past revisions too. */
export class StoreQuota {
  readonly #store: Store;
  readonly #logger: Logger;
  /** 0: the store does not tell it. */
  quotaBytes = 0;
  usedBytes = 0;
  #unreadBytes = 0;
  readonly #writtenBytes = new Map<string, number>();
  #timer: Periodic | undefined;

  constructor(store: Store, logger: Logger) {
    this.#store = store;
    this.#logger = logger;
  }

  async start(): Promise<void> {
    if ((await this.#read()) && this.quotaBytes === 0) return;
    this.#timer = every(pollMs, { logger: this.#logger, isAligned: true }, () => {
      this.#writtenBytes.clear();
      return this.#read();
    });
  }

  stop(): void {
    void this.#timer?.stop();
  }

  /** 1: full. */
  get usedShare(): number {
    return this.quotaBytes === 0 ? 0 : this.usedBytes / (this.quotaBytes * usableShare);
  }

  get isFull(): boolean {
    return this.usedShare >= 1;
  }

  /** While the store is full, each writer has an allowance: updates that add nothing still fill the history. */
  hasAllowance(writer: string): boolean {
    return (this.#writtenBytes.get(writer) ?? 0) < this.quotaBytes * shares.perWriter;
  }

  written(writer: () => string, bytes: number): void {
    if (this.quotaBytes === 0) return;
    if (this.isFull) this.#writtenBytes.set(writer(), (this.#writtenBytes.get(writer()) ?? 0) + bytes);
    this.#unreadBytes += bytes;
    if (this.#unreadBytes > this.quotaBytes * shares.perRead) void this.#read();
  }

  /** Returns false, and keeps the last figures, if the store does not answer. */
  async #read(): Promise<boolean> {
    this.#unreadBytes = 0;
    try {
      const { dbSizeInUse, dbSizeQuota = 0 } = await this.#store.status();
      [this.usedBytes, this.quotaBytes] = [dbSizeInUse, dbSizeQuota];
      return true;
    } catch (err) {
      this.#logger.debug({ err }, "cannot read the store's size");
      return false;
    }
  }
}
