import { stat } from 'node:fs/promises';
import { join } from 'node:path';
import { parseBackupSchedule } from '../apimachinery/cron/parse-schedule.ts';
import { intervalSchedule } from '../apimachinery/cron/schedule.ts';
import type { ConfigMap } from '../apimachinery/types/core-v1.ts';
import type { ApiClient } from '../client/api-client.ts';
import { BackupScheduler, nextRunAt, pollMs } from '../client/backup-scheduler.ts';
import type { Config } from '../config/options.ts';
import { usesS3 } from '../config/s3-options.ts';
import { within } from '../lib/bounded-wait.ts';
import { systemClock } from '../lib/clock.ts';
import { errorMessage, ifMissing } from '../lib/errors.ts';
import type { Logger } from '../lib/logger.ts';
import type { RunningStore } from '../store/embedded/embedded.ts';
import type { LabelOptions } from './label.ts';
import { SnapshotUploads } from './s3/snapshot-uploads.ts';
import {
  isTakenBy,
  localScheduleConfig,
  readScheduleConfig,
  type SnapshotSchedule,
  scheduleOf,
} from './schedule-config.ts';
import { listingWaitMs, SnapshotChecks, storedFile } from './snapshot-damage.ts';
import { type Destination, SnapshotDestinations } from './snapshot-destination.ts';
import {
  byAge,
  draftIn,
  pruneSnapshots,
  requireFreeSpace,
  type SnapshotFile,
  scheduledPath,
  snapshotsIn,
  writeSnapshot,
} from './snapshot-directory.ts';
import { encryptedSnapshotBytes, snapshotBytes } from './take-snapshot.ts';

export interface RunningSchedule {
  /** Lists the snapshots that this server has taken, and why its last attempt failed. Needs no quorum. */
  list(): Promise<{
    readonly schedule: SnapshotSchedule;
    readonly snapshots: readonly SnapshotFile[];
    readonly failure: string;
  }>;
  /** Undefined without a bucket. */
  readonly uploads: SnapshotUploads | undefined;
  /** Why the bucket lacks a snapshot that it should have, or keeps one too many. */
  problem(): string | undefined;
  /** Why snapshots keep failing, old ones stay in the directory, or a stored one cannot be restored. */
  localProblem(): string | undefined;
  /** Whether the loss of the store's disk would also be the loss of every scheduled snapshot in the cluster. */
  areOnOneDisk(): boolean;
  /** Whether plain snapshots still leave the data directory, for want of a password. */
  areExposed(): boolean;
  /** Checks the schedule now instead of soon. */
  poll(): void;
  stop(): Promise<void>;
}

const recheckMs = 24 * 3_600_000;

function hasRecentSnapshot(
  snapshots: readonly SnapshotFile[],
  schedule: SnapshotSchedule,
  configMap: ConfigMap | undefined,
  now: () => Date,
): boolean {
  const newest = byAge(snapshots, now()).at(-1)?.takenAt.getTime();
  // An earlier cluster may have left its snapshots here.
  const createdAt = Date.parse(configMap?.metadata.creationTimestamp ?? '');
  const at = now().getTime();
  const isFromBefore = newest !== undefined && newest < createdAt && createdAt <= at;
  const times = schedule.cron ? parseBackupSchedule(schedule.cron) : intervalSchedule(schedule.everySeconds * 1000);
  return !isFromBefore && nextRunAt(newest, times, at) > at;
}

/** Deletes old snapshots by the current schedule: a snapshot takes time, and `keep` may have been raised meanwhile. */
async function prune(
  client: ApiClient,
  directory: string,
  destinations: SnapshotDestinations,
  config: Config,
  now: () => Date,
  logger: Logger,
): Promise<void> {
  const configMap = await readScheduleConfig(client);
  const schedule = scheduleOf(configMap);
  if (configMap === undefined || schedule.everySeconds === 0) return;
  if ((await destinations.of(configMap)).directory !== directory) return;
  const removed = await pruneSnapshots(directory, {
    keep: schedule.keep,
    now: now(),
    isOwn: (label) => isTakenBy(configMap, config.nodeName, label),
  });
  if (removed.length > 0) logger.info({ removed }, 'old snapshots removed');
}

/** A bucket and a backup repository each get snapshots too. An owner who has turned snapshots off needs no warning. */
async function keepsOnlyBesideStore(
  schedule: SnapshotSchedule,
  directory: string,
  { store }: RunningStore,
  config: Config,
): Promise<boolean> {
  if (schedule.everySeconds === 0 || usesS3(config) || config.backupConfig !== '') return false;
  if ((await store.members()).length > 1) return false;
  const deviceOf = async (path: string): Promise<number | undefined> =>
    (await stat(path).catch(ifMissing(undefined)))?.dev;
  const ofSnapshots = (await deviceOf(directory)) ?? (await deviceOf(config.dataDir));
  return ofSnapshots === (await deviceOf(join(config.dataDir, 'store')));
}

/** Returns the path of the new snapshot. */
async function writeScheduled(
  store: RunningStore,
  config: Config,
  { directory, password }: Destination,
  label: Pick<LabelOptions, 'now' | 'schedule'>,
  signal: AbortSignal,
): Promise<string> {
  const draft = draftIn(directory, config.nodeName);
  requireFreeSpace(directory, (await store.store.status()).dbSizeInUse);
  const options = { ...label, withoutKeys: false };
  const bytes = password
    ? encryptedSnapshotBytes(store, config, options, password)
    : snapshotBytes(store, config, options);
  const path = scheduledPath(directory, label.now);
  await writeSnapshot({ path, draft, password: password?.text }, bytes, signal);
  return path;
}

/** Takes snapshots of this server's store as the cluster's schedule says. After a restart it goes on from the newest file. */
export function startSnapshotSchedule(options: {
  /** Undefined until the API server has started. */
  readonly client: () => ApiClient | undefined;
  readonly store: RunningStore;
  readonly config: Config;
  readonly logger: Logger;
  readonly now?: () => Date;
}): RunningSchedule {
  const { store, config, logger } = options;
  const now = options.now ?? (() => new Date());
  const stopping = new AbortController();
  /** Stays until the next snapshot, as the polls in between do not prune. */
  let pruneFailure = '';
  let snapshotFailure: string | undefined;
  /** A snapshot that meets a change of leader succeeds at the next poll. */
  let hasFailedTwice = false;
  let areOnOneDisk = false;
  const destinations = new SnapshotDestinations(config, now);
  /** As of the last poll. Undefined while the schedule is off. */
  let lastDestination: Destination | undefined;
  const uploads = usesS3(config)
    ? new SnapshotUploads({ store, config, now, signal: stopping.signal, logger })
    : undefined;
  const checks = new SnapshotChecks(recheckMs, now);
  const check = (...directories: string[]): Promise<void> =>
    checks.update(directories.flatMap(snapshotsIn).map((file) => storedFile(file, stopping.signal)));
  const checkedSnapshotsIn = (directory: string): SnapshotFile[] =>
    snapshotsIn(directory).map((file) => ({ ...file, damage: checks.damageOf(file.path) }));

  async function takeIfDue(client: ApiClient, configMap: ConfigMap | undefined, destination: Destination) {
    const { directory, needsNewSnapshot } = destination;
    const schedule = scheduleOf(configMap);
    await check(directory);
    if (schedule.everySeconds === 0) {
      pruneFailure = '';
      return;
    }
    const intact = checkedSnapshotsIn(directory).filter(({ damage }) => damage === undefined);
    if (!needsNewSnapshot && hasRecentSnapshot(intact, schedule, configMap, now)) return;
    const label = { now: now(), schedule: configMap?.metadata.uid };
    const path = await writeScheduled(store, config, destination, label, stopping.signal);
    logger.info({ path }, 'snapshot taken');
    pruneFailure = '';
    await prune(client, directory, destinations, config, now, logger).catch((error: unknown) => {
      pruneFailure = errorMessage(error);
      throw error;
    });
  }

  async function takeAndUpload(): Promise<undefined> {
    const client = options.client();
    if (client === undefined) return;
    const configMap = await readScheduleConfig(client);
    const schedule = scheduleOf(configMap);
    try {
      const destination = await destinations.of(configMap);
      lastDestination = schedule.everySeconds === 0 ? undefined : destination;
      // A full disk does not keep an earlier snapshot from being uploaded.
      await takeIfDue(client, configMap, destination).finally(() =>
        uploads?.sync(client, schedule.everySeconds === 0 ? [] : byAge(snapshotsIn(destination.directory), now())),
      );
      snapshotFailure = undefined;
      areOnOneDisk = await keepsOnlyBesideStore(schedule, destination.directory, store, config);
    } catch (error) {
      if (stopping.signal.aborted) return;
      hasFailedTwice = snapshotFailure !== undefined;
      snapshotFailure = errorMessage(error);
      throw error;
    }
  }

  const scheduler = new BackupScheduler({
    name: 'snapshot_schedule',
    pass: () =>
      takeAndUpload().catch((err: unknown) => {
        logger.error({ err }, 'the scheduled snapshot failed');
        throw err;
      }),
    retryMs: pollMs,
    clock: systemClock,
  });
  scheduler.wake();
  return {
    async list() {
      const client = (await store.store.status()).leader === 0n ? undefined : options.client();
      const configMap = await (client ? readScheduleConfig(client) : localScheduleConfig(store.store));
      const directories = await destinations.directoriesOf(configMap);
      await within(listingWaitMs, check(...directories));
      const failure = scheduler.error ?? lastDestination?.refusal ?? pruneFailure;
      return { schedule: scheduleOf(configMap), snapshots: directories.flatMap(checkedSnapshotsIn), failure };
    },
    uploads,
    problem: () => uploads && (snapshotFailure ?? uploads.saveFailure),
    localProblem: () =>
      (hasFailedTwice ? snapshotFailure : undefined) ??
      lastDestination?.refusal ??
      (pruneFailure || undefined) ??
      checks.problem() ??
      uploads?.checks.problem(),
    areOnOneDisk: () => areOnOneDisk,
    areExposed: () => lastDestination !== undefined && (lastDestination.isExposed || uploads?.isExposed) === true,
    poll: () => scheduler.wake(),
    async stop() {
      stopping.abort();
      await scheduler.stop();
    },
  };
}
