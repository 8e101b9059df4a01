// The messages between the leader and a node about the jobs `back-up` and `restore`.
import type { Repository } from '../../../config/backup-config.ts';
import type { BackupFacts } from './backups.ts';
import type { RestoredBackup } from './restore.ts';

/** The URL path of the backup gateway, on the API's port. */
export const gatewayPath = '/balsa-backup-gateway/';

export interface RepositoryInput {
  readonly repository: Repository;
  /** The location is the servers' backup gateway, at a port of the node's loopback address. */
  readonly isBehindGateway?: boolean;
}

export interface BackupInput extends RepositoryInput {
  readonly facts: BackupFacts;
  /** By the leader's clock, in milliseconds since the epoch. */
  readonly now: number;
  /** The claim accepts a live copy. */
  readonly acceptsLive?: boolean;
}

/** Regular files, and the sum of their lengths. */
export interface FileCount {
  readonly files: number;
  readonly bytes: number;
}

/** A directory with files of the application that are not in its volume, and what has mounted something else there. */
export interface MissedPath {
  readonly path: string;
  readonly cause: 'image' | 'pod' | 'node';
}

/** What would give a volume's backups a short freeze. */
export type FreezeRemedy = { readonly action: 'Convert' } | { readonly action: 'Grow'; readonly bytes: number };

export interface BackupResult {
  /** Short. */
  readonly id: string;
  readonly consistency: string;
  readonly notes: readonly string[];
  /** compat(0.6.0): Without it, a leader of that release takes the backup of a group for a live copy. */
  readonly knowsGroups?: true;
  /** Absent if the node has not counted. */
  readonly count?: FileCount | undefined;
  /** Absent if the node has not looked, as when no pod runs. */
  readonly missed?: readonly MissedPath[] | undefined;
  /** The earlier backups that the volume's disk remembers. Absent if it does not remember this one. */
  readonly remembered?: readonly string[] | undefined;
  readonly frozenMs?: number | undefined;
  /** Only after a live copy or a long freeze. */
  readonly remedy?: FreezeRemedy | undefined;
}

export interface RestoreInput extends RepositoryInput {
  readonly backup: RestoredBackup;
  /** The claim's owner insists, so the restore may take the space that is kept free for pods. */
  readonly usesReserve?: boolean;
}
