// The messages between the leader and two nodes while a volume is copied. docs/internals/volume-operations.md has the passes.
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
