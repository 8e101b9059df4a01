import type { DiskEntry, DiskLogReader } from './disk-log.ts';
import { type ConfigState, emptyConfig } from './message.ts';

/** A record beside the state machine's own; no value: it is deleted. */
export interface MetaRecord {
  readonly key: string;
  readonly value?: Uint8Array;
}

/** The disk and the replicated state machine, as the driver needs them. */
export interface ReplicaDisk extends DiskLogReader {
  logState(): {
    readonly firstIndex: number;
    readonly lastIndex: number;
    readonly compactedIndex: number;
    readonly compactedTerm: number;
    readonly hardState: { readonly term: number; readonly vote: bigint; readonly commit: number };
  };
  state(): { readonly appliedIndex: number; readonly appliedTerm: number };
  /** Sets `bytes` aside for coming writes and returns Infinity; on a full disk, returns the bytes left of its reserve. */
  makeRoom(bytes: number): number;
  /** Resolves once it is on disk; calls take effect in order. Rejects when the disk has failed. */
  appendLog(entries: readonly DiskEntry[], hardState?: { term: number; vote: bigint; commit: number }): Promise<void>;
  compactLog(index: number): void;
  /** Applies in order, atomically with the records in `meta`; gives the results back packed. */
  applyPacked(entries: readonly DiskEntry[], options: { raftTerm: number; meta?: readonly MetaRecord[] }): ArrayBuffer;
  getMeta(key: string): Buffer | undefined;
}

/** Where the membership is kept, beside the state machine's own records. */
export const configKey = 'raft/config';

/** The membership as of what is applied: it changes in one write with the records of the members. */
export function storedConfig(disk: Pick<ReplicaDisk, 'getMeta'>): ConfigState {
  const stored = disk.getMeta(configKey);
  return stored === undefined ? emptyConfig : (JSON.parse(stored.toString()) as ConfigState);
}
