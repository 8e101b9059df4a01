// The trash of local-path volumes. docs/internals/volumes.md has the protocol.
//
// The files of a deleted volume, and those that a restore replaces, are renamed into a trash on their disk. Only the
// node knows its entries, and servers ask for them. A restore takes an entry's ID wherever it takes that of a backup.
import { createHash } from 'node:crypto';
import type { ClaimRecord } from './claim-record.ts';

/** Beside the volumes: a directory for each entry. */
export const trashName = '.balsa-trash';
/** Annotation of a Node whose trash is not empty: the ID of its newest entry. */
export const trashAnnotation = 'balsa.io/volume-trash';

/** The jobs that a server can ask of a node's trash. They belong to no operation, because the volume may be gone. */
export type TrashJobName = 'list-trash' | 'erase-trash' | 'back-up-trash';

/** What a node says of an entry. A server believes only what `claimRecord` proves. */
export interface TrashEntry {
  readonly id: string;
  readonly cause: 'Deleted' | 'Replaced';
  /** When the files went into the trash, by the node's clock. */
  readonly time: string;
  readonly volume: string;
  /** Where the files were. */
  readonly path: string;
  readonly namespace: string;
  readonly claim: string;
  /** The volume's annotation `claimRecordAnnotation`, if it had one. */
  readonly claimRecord?: string | undefined;
  readonly size?: string | undefined;
  readonly storageClass?: string | undefined;
  readonly accessModes?: readonly string[] | undefined;
  /** The ID of the restore that has replaced the files, and how many volumes it restored together, if several. */
  readonly restore?: { readonly id: string; readonly groupSize?: number | undefined } | undefined;
  /** The operation ID of the volume's last backup. */
  readonly lastBackup?: string | undefined;
  readonly isFileBacked?: boolean | undefined;
  /** Set if the files were a copy of a replicated volume. A `Doubtful` copy may lack acknowledged writes. */
  readonly copy?: TrashedCopy | undefined;
  /** Absent until the node has measured the files. */
  readonly usedBytes?: number | undefined;
  readonly inodesUsed?: number | undefined;
}

export type TrashedCopy = 'Primary' | 'Standby' | 'Doubtful';

/** An ID has the eight characters of a backup's short ID, and begins with a letter that none of those has. */
export const isTrashId = (id: string | undefined): boolean => /^t[0-9a-z]{7}$/.test(id ?? '');

/** The same parts give the same ID, so a step that is repeated finds its own entry. */
export function trashIdOf(...parts: readonly (string | undefined)[]): string {
  const hash = createHash('sha256').update(parts.join('/')).digest().readBigUInt64BE();
  return `t${hash.toString(36).padStart(7, '0').slice(-7)}`;
}

/** The result of the job `list-trash`, whose input is a `namespace` (empty for all) and the last ID of the page before, `after`. */
export interface TrashListing {
  /** Sorted by ID. */
  readonly entries: readonly TrashEntry[];
  readonly hasMore: boolean;
  /** The directories of volumes whose trash cannot be read now. */
  readonly unreadable: readonly string[];
}

/** An entry as a server sees it. Without a `record`, only its node says whose files it has. */
export interface VerifiedEntry extends TrashEntry {
  readonly node: string;
  readonly record: ClaimRecord | undefined;
}

/** A server's calls to the trash of a node. They reject if the node does not answer. */
export interface NodeTrash {
  /** An empty `namespace` means all. The list is incomplete if a disk of the node cannot be read. */
  list(
    node: string,
    namespace: string,
    signal: AbortSignal,
  ): Promise<{ entries: VerifiedEntry[]; isComplete: boolean }>;
  erase(entry: Pick<VerifiedEntry, 'node' | 'id'>, signal: AbortSignal): Promise<void>;
  backUp(entry: Pick<VerifiedEntry, 'node' | 'id'>, input: unknown, signal: AbortSignal): Promise<unknown>;
}
