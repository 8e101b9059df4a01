export class NotEnoughSpace extends Error {}

/** The part of a disk that Balsa's own large writes may use. The kubelet's `DiskReserve` implements it. */
export interface SpareSpace {
  spareBytes(): Promise<number>;
  /** Runs `write` if that much fits, and otherwise rejects with `NotEnoughSpace`. */
  book<T>(needed: { readonly bytes: number; readonly inodes: number }, write: () => Promise<T>): Promise<T>;
  /** Aborts `write` at a shortage, and then rejects with `NotEnoughSpace`. */
  whileSpaceLasts<T>(write: (signal: AbortSignal) => Promise<T>): Promise<T>;
}
