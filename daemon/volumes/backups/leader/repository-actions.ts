// The restic operations that the leader itself runs on the repository.
import { nodes } from '../../../apimachinery/types/resources.ts';
import { listBackups } from '../restic/backups.ts';
import { runRestic } from '../restic/run-restic.ts';
import type { RestoreTestResult } from '../rules/backup-state.ts';
import { checkRepositories } from './check.ts';
import { createPruner, type Prune, type PruneOptions } from './prune.ts';
import { type RestoreTestOptions, testRestore } from './test-restore.ts';

export interface RepositoryActions {
  /** Rejects with a `ResticError` unless the repository opens. */
  readId(signal: AbortSignal): Promise<string>;
  create(signal: AbortSignal): Promise<unknown>;
  isKnownToAgents(signal: AbortSignal): Promise<boolean>;
  /** Saves the cluster's snapshot. Undefined on an external etcd. */
  readonly saveSnapshot: ((signal: AbortSignal) => Promise<unknown>) | undefined;
  readonly prune: Prune;
  check(part: string, signal: AbortSignal): Promise<unknown>;
  /** Restores one backup as a test. `turn` counts the earlier successful tests, and selects the claim in round-robin order. */
  testRestore(turn: number, signal: AbortSignal): Promise<RestoreTestResult>;
}

export interface ResticActionsOptions
  extends Pick<RepositoryActions, 'saveSnapshot'>,
    PruneOptions,
    RestoreTestOptions {
  serverNames(): Promise<readonly string[]>;
}

/**
 * Whether release 0.3.0 may have given agents the repository's password. That release has used the
 * repository if a backup has no sequence number. Every agent of the cluster then counts, even one without backups,
 * because a restore to an agent left no trace in the repository.
 */
async function isKnownToAgents(options: ResticActionsOptions, signal: AbortSignal): Promise<boolean> {
  const { repository: main, dataDir, client, serverNames } = options;
  const old = (await listBackups(main, {}, { signal, dataDir })).filter(({ sequence }) => sequence === undefined);
  if (old.length === 0) return false;
  const servers = await serverNames();
  const present = (await client.list(nodes)).items.map(({ metadata }) => metadata.name);
  const past = old.filter(({ kind }) => kind === 'volume').map(({ node }) => node);
  const pastServers = old.filter(({ kind }) => kind === 'cluster').map(({ node }) => node);
  return [...present, ...past.filter((node) => !pastServers.includes(node))].some(
    (node = '') => !servers.includes(node),
  );
}

export function resticActions(options: ResticActionsOptions): RepositoryActions {
  const { repository, dataDir, saveSnapshot } = options;
  return {
    readId: async (signal) =>
      JSON.parse(await runRestic(repository, ['cat', 'config', '--no-lock'], { signal, dataDir })).id,
    create: (signal) => runRestic(repository, ['init'], { signal, dataDir }),
    isKnownToAgents: (signal) => isKnownToAgents(options, signal),
    saveSnapshot,
    prune: createPruner(options),
    check: (part, signal) => checkRepositories(options, part, signal),
    testRestore: (turn, signal) => testRestore(options, turn, signal),
  };
}
