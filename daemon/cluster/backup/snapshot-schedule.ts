import { join } from 'node:path';
import type { ConfigMap } from '../../apimachinery/types/core-v1.ts';
import type { ApiClient } from '../../client/api-client.ts';
import type { Config } from '../../config/options.ts';
import { usesS3 } from '../../config/s3-options.ts';
import { errorMessage } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import { every } from '../../lib/periodic.ts';
import type { RunningStore } from '../../store/embedded/embedded.ts';
import { SnapshotUploads } from './s3/snapshot-uploads.ts';
import {
  isTakenBy,
  localScheduleConfig,
  readScheduleConfig,
  type SnapshotSchedule,
  scheduleOf,
} from './schedule-config.ts';
import {
  byAge,
  draftIn,
  pruneSnapshots,
  requireRoom,
  type SnapshotFile,
  scheduledPath,
  snapshotsIn,
  writeSnapshot,
} from './snapshot-directory.ts';
import { takeSnapshot } from './take-snapshot.ts';

const pollIntervalMs = 30_000;

export interface RunningSchedule {
  /** What this server has taken, and why its last attempt failed. Needs no quorum. */
  list(): Promise<{
    readonly schedule: SnapshotSchedule;
    readonly snapshots: readonly SnapshotFile[];
    readonly failure: string;
  }>;
  /** Undefined without a bucket. */
  readonly uploads: SnapshotUploads | undefined;
  /** Why the bucket lacks a snapshot that it should have, or keeps one too many. */
  problem(): string | undefined;
  /** Why snapshots keep failing, or old ones stay in the directory. */
  localProblem(): string | undefined;
  /** Checks the schedule now instead of soon. */
  poll(): void;
  stop(): Promise<void>;
}

export const defaultSnapshotDirectory = (dataDir: string): string => join(dataDir, 'snapshots');

const directoryOf = ({ directory }: SnapshotSchedule, config: Config): string =>
  directory || defaultSnapshotDirectory(config.dataDir);

function hasRecentSnapshot(
  directory: string,
  schedule: SnapshotSchedule,
  configMap: ConfigMap | undefined,
  now: () => Date,
): boolean {
  const newest = byAge(snapshotsIn(directory), now()).at(-1)?.takenAt.getTime() ?? Number.NEGATIVE_INFINITY;
  const age = now().getTime() - newest;
  // An earlier cluster may have left its snapshots here.
  const createdAt = Date.parse(configMap?.metadata.creationTimestamp ?? '');
  const isFromBefore = newest < createdAt && createdAt <= now().getTime();
  return age >= 0 && age < schedule.everySeconds * 1000 && !isFromBefore;
}

/** By the schedule as it is now: a snapshot takes time, and `keep` may have been raised meanwhile. */
async function prune(
  client: ApiClient,
  directory: string,
  config: Config,
  now: () => Date,
  logger: Logger,
): Promise<void> {
  const configMap = await readScheduleConfig(client);
  const schedule = scheduleOf(configMap);
  if (configMap === undefined || schedule.everySeconds === 0 || directoryOf(schedule, config) !== directory) return;
  const removed = await pruneSnapshots(directory, {
    keep: schedule.keep,
    now: now(),
    isOwn: (label) => isTakenBy(configMap, config.nodeName, label),
  });
  if (removed.length > 0) logger.info({ removed }, 'old snapshots removed');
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
  let again = false;
  let working: Promise<void> | undefined;
  let failure = '';
  /** Stays until the next snapshot, as the polls in between do not prune. */
  let pruneFailure = '';
  let snapshotFailure: string | undefined;
  /** A snapshot that meets a change of leader succeeds at the next poll. */
  let hasFailedTwice = false;
  const uploads = usesS3(config)
    ? new SnapshotUploads({ store, config, now, signal: stopping.signal, logger })
    : undefined;

  async function takeIfDue(client: ApiClient, configMap: ConfigMap | undefined): Promise<void> {
    const schedule = scheduleOf(configMap);
    if (schedule.everySeconds === 0) {
      pruneFailure = '';
      return;
    }
    const directory = directoryOf(schedule, config);
    if (hasRecentSnapshot(directory, schedule, configMap, now)) return;
    const draft = draftIn(directory, config.nodeName);
    requireRoom(directory, (await store.store.status()).dbSizeInUse);
    const label = { withoutKeys: false, now: now(), schedule: configMap?.metadata.uid };
    const { bytes } = await takeSnapshot(store, config, label);
    const path = scheduledPath(directory, now());
    await writeSnapshot({ path, draft }, bytes, stopping.signal);
    logger.info({ path }, 'snapshot taken');
    pruneFailure = '';
    await prune(client, directory, config, now, logger).catch((error: unknown) => {
      pruneFailure = errorMessage(error);
      throw error;
    });
  }

  async function takeAndUpload(): Promise<void> {
    const client = options.client();
    if (client === undefined) return;
    const configMap = await readScheduleConfig(client);
    const schedule = scheduleOf(configMap);
    try {
      // A full disk does not keep an earlier snapshot from being uploaded.
      await takeIfDue(client, configMap).finally(() =>
        uploads?.sync(
          client,
          schedule.everySeconds === 0 ? [] : byAge(snapshotsIn(directoryOf(schedule, config)), now()),
        ),
      );
      snapshotFailure = undefined;
    } catch (error) {
      hasFailedTwice = snapshotFailure !== undefined;
      snapshotFailure = errorMessage(error);
      throw error;
    }
  }

  function poll(): void {
    if (stopping.signal.aborted) return;
    if (working !== undefined) {
      again = true;
      return;
    }
    working = takeAndUpload()
      .then(() => {
        failure = pruneFailure;
      })
      // Tried again at the next poll: a full disk may have room by then.
      .catch((error: unknown) => {
        failure = errorMessage(error);
        if (!stopping.signal.aborted) logger.error({ err: error }, 'the scheduled snapshot failed');
      })
      .finally(() => {
        working = undefined;
        if (!again) return;
        again = false;
        poll();
      });
  }

  const timer = every(pollIntervalMs, { logger }, poll);
  poll();
  return {
    async list() {
      const client = (await store.store.status()).leader === 0n ? undefined : options.client();
      const schedule = scheduleOf(await (client ? readScheduleConfig(client) : localScheduleConfig(store.store)));
      return { schedule, snapshots: snapshotsIn(directoryOf(schedule, config)), failure };
    },
    uploads,
    problem: () => uploads && (snapshotFailure ?? uploads.saveFailure),
    localProblem: () => (hasFailedTwice ? snapshotFailure : undefined) ?? (pruneFailure || undefined),
    poll,
    async stop() {
      stopping.abort();
      void timer.stop();
      await working;
    },
  };
}
