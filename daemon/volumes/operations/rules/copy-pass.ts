// The messages between the leader and two nodes while a volume is copied. A move or a clone is a
// series of rsync passes, over a connection that the leader joins between two kubelets.
//
// 1. `Bulk` copies what differs in size or mtime. It writes in place, so that it can resume.
// 2. The first `Live` pass copies what differs by checksum. The target then keeps the listings of
//    both sides.
// 3. Further `Live` passes, and the `Last` one, copy the entries that differ from the kept
//    listings.
//
// Listings are compared only for equality, so the nodes' clocks do not matter. Between a live
// listing and the first read, the source waits a tick and calls `syncfs`. Each later write then
// changes a ctime, also through a shared mapping. That holds only on the file systems that
// node/copy/timestamps.ts trusts. On the others, the last pass compares checksums.
import type { Progress } from './operation.ts';

/** The input of the jobs `send` and `receive`: one pass over one stream. */
export interface CopyPass {
  /**
   * - `Bulk`: most of the data, as fast as possible. Nothing relies on its result.
   * - `Live`: what has changed since the last such pass, or else all that differs by checksum.
   * - `Last`: the same once nothing writes, with a check of the result.
   */
  readonly kind: 'Bulk' | 'Live' | 'Last';
  /** Compares the checksums of all files, whatever the earlier passes have seen. */
  readonly comparesAll?: boolean;
  /** If true, the target marks its copy as complete after this pass, unless a `Last` pass finds a difference from the source. */
  readonly closes?: boolean;
  /**
   * True for a `Last` pass that is repeated after a difference was found. It accepts differences in link counts or
   * times, and fails on any other.
   */
  readonly isRepeated?: boolean;
  /** Compresses the stream, which helps with sparse files: rsync sends their holes as zeros. */
  readonly compresses?: boolean;
  /** For a clone: its source's claim has asked for `Live` copies, so the files need not be of one moment. */
  readonly acceptsLive?: boolean | undefined;
  /** The progress at the start of the pass. If absent, the pass reports no progress. */
  readonly progress?: Progress;
}

/** The result of the jobs `send` and `receive`. An error that a retry would not fix fails the job instead. */
export interface PassResult {
  /** Why the pass has to be repeated. */
  readonly interruption?: string;
  /** The sender's notes on how consistently it could read the source. */
  readonly notes?: readonly string[];
  /** Set by a `Last` pass if the copy still differs from its source. */
  readonly differs?: boolean;
  /** How long rsync ran. */
  readonly transferMs?: number;
  readonly receivedBytes?: number;
}

/** The result of the job `survey-source`. */
export interface CopySource {
  /** True if the source's file system updates a file's ctime at every change, so that changes can be found without checksums. */
  readonly tracksChanges: boolean;
  /** Only if the job's input is `{ measures: true }`. */
  readonly size?: CopySize;
  /** True if much of the files' size consists of holes. Present only if `size` is. */
  readonly isSparse?: boolean;
}

/** The input of the job `survey-target`. */
export interface CopySize {
  readonly usedBytes: number;
}
