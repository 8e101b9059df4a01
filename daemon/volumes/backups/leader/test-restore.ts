// The weekly proof that a backup gives its data back: the leader restores one into its data directory, and removes it again.

import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import type { Repository } from '../../../config/backup-config.ts';
import { errorMessage } from '../../../lib/errors.ts';
import { runProgram } from '../../../lib/run-program.ts';
import { NotEnoughSpace, type SpareSpace } from '../../../lib/spare-space.ts';
import { type Backup, listBackups, shortId } from '../restic/backups.ts';
import { restoreDirectory, restoreSupport } from '../restic/restore.ts';
import { repositoryOfBackup, storedBackupOf } from '../restic/volume-repositories.ts';
import type { RestoreTestResult } from '../rules/backup-state.ts';
import type { Pruning } from './retention.ts';

export interface RestoreTestOptions {
  readonly repository: Repository;
  readonly origin: () => Promise<Pruning['origin']>;
  readonly dataDir: string;
  spaceInDataDir(signal: AbortSignal): Promise<SpareSpace>;
  /** Fetches a snapshot of the cluster into the data directory, and checks its digest. */
  verifySnapshot(snapshot: Backup, signal: AbortSignal): Promise<unknown>;
}

const removalTimeoutMs = 3_600_000;
const noSpace = "no volume's backup fits into the free space of the leader's data directory";

/**
 * Restores the backup, and returns false if the free space runs out meanwhile. That can happen although the recorded size fits:
 * the size is only what the node reported, and files that shared disk blocks are restored as separate copies.
 */
async function restoreWithinSpace(options: RestoreTestOptions, backup: Backup, directory: string, given: AbortSignal) {
  const { dataDir } = options;
  const reserve = await options.spaceInDataDir(given);
  const restore = async (signal: AbortSignal): Promise<void> => {
    const repository = await repositoryOfBackup(options.repository, backup, { signal, dataDir });
    const restoring = { signal, dataDir, verifies: true, needsNoLock: true, isLowPriority: true, onProgress: () => {} };
    await restoreDirectory(repository, storedBackupOf(backup), directory, restoring);
  };
  try {
    await reserve.book({ bytes: Number(backup.usedBytes) || 0, inodes: 0 }, () => reserve.whileSpaceLasts(restore));
    return true;
  } catch (cause) {
    given.throwIfAborted();
    if (cause instanceof NotEnoughSpace) return false;
    throw new Error(`backup ${shortId(backup)} of ${backup.namespace}/${backup.claim}: ${errorMessage(cause)}`, {
      cause,
    });
  }
}

/** Test-restores one of `latest`, which holds the newest backup of each claim. */
async function restoreVolume(
  options: RestoreTestOptions,
  latest: readonly Backup[],
  turn: number,
  signal: AbortSignal,
): Promise<RestoreTestResult> {
  if (latest.length === 0) return {};
  // The outer directory keeps other users from the files, whatever the mode of the volume's root.
  const outer = join(options.dataDir, 'restore-test');
  const directory = join(outer, 'volume');
  const remove = () => runProgram('rm', ['-rf', outer], { timeoutMs: removalTimeoutMs });
  await remove();
  await mkdir(directory, { recursive: true, mode: 0o700 });
  try {
    const support = await restoreSupport(directory, signal);
    const safe = latest.filter(
      ({ storedIn }) => support === 'safe' || (support === 'followsLinks' && storedIn === undefined),
    );
    if (safe.length === 0)
      return { skipped: "a volume's backup needs a leader that runs as root, and an agent's needs Linux 5.10 there" };
    const reserve = await options.spaceInDataDir(signal);
    const spareBytes = await reserve.spareBytes();
    const fitting = safe.filter(({ usedBytes = 0 }) => Number(usedBytes) < spareBytes);
    const backup = fitting[turn % fitting.length];
    return backup !== undefined && (await restoreWithinSpace(options, backup, directory, signal))
      ? { restored: { backup: shortId(backup), claim: `${backup.namespace}/${backup.claim}` } }
      : { skipped: noSpace };
  } finally {
    await remove();
  }
}

/**
 * Test-restores the newest backup of one claim, which `turn` selects in round-robin order. If no volume can be
 * restored, the cluster's snapshot is fetched and verified instead.
 */
export async function testRestore(
  options: RestoreTestOptions,
  turn: number,
  signal: AbortSignal,
): Promise<RestoreTestResult> {
  const { repository, origin, dataDir, verifySnapshot } = options;
  const backups = await listBackups(repository, await origin(), { signal, dataDir });
  const ofVolumes = backups.filter(({ kind }) => kind === 'volume');
  const latest = [...Map.groupBy(ofVolumes, ({ namespace, claim }) => `${namespace}/${claim}`)]
    .sort(([a], [b]) => a.localeCompare(b))
    .flatMap(([, series]) => series.slice(0, 1));
  const result = await restoreVolume(options, latest, turn, signal);
  const snapshot = backups.find(({ kind }) => kind === 'cluster');
  if (result.restored !== undefined || snapshot === undefined) return result;
  const reserve = await options.spaceInDataDir(signal);
  if (Number(snapshot.usedBytes) > (await reserve.spareBytes()))
    return { skipped: "no backup fits into the free space of the leader's data directory" };
  await verifySnapshot(snapshot, signal);
  return { ...result, restored: { backup: shortId(snapshot) } };
}
