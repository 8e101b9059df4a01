import { statfsSync } from 'node:fs';
import { join } from 'node:path';
import type { ApiClient } from '../../client/api-client.ts';
import type { Config } from '../../config/options.ts';
import { errorMessage } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import type { RunningStore } from '../../store/embedded/embedded.ts';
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
  type SnapshotFile,
  scheduledPath,
  snapshotsIn,
  writeSnapshot,
} from './snapshot-directory.ts';
import { takeSnapshot } from './take-snapshot.ts';

const pollIntervalMs = 30_000;
/** What a snapshot leaves free on its disk, so that it is not what fills it. */
const spareBytes = 64 * 1024 * 1024;

export interface RunningSchedule {
  /** What this server has taken, and why its last attempt failed. Needs no quorum. */
  list(): Promise<{
    readonly schedule: SnapshotSchedule;
    readonly snapshots: readonly SnapshotFile[];
    readonly failure: string;
  }>;
  /** Checks the schedule now instead of soon. */
  look(): void;
  stop(): Promise<void>;
}

export const defaultSnapshotDirectory = (dataDir: string): string => join(dataDir, 'snapshots');

/** Throws unless there is room for a snapshot, and for the temporary file that it is made in. */
function requireRoom(directory: string, storeBytes: number): void {
  const { bavail, bsize, blocks } = statfsSync(directory);
  const needed = 2 * storeBytes + spareBytes;
  // Some network file systems report no size at all.
  if (blocks === 0 || bavail * bsize >= needed) return;
  throw new Error(
    `${directory} has less than ${Math.ceil(needed / 2 ** 20)} MiB free: make room, or choose another with balsactl snapshot schedule --directory`,
  );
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
  const directoryOf = ({ directory }: SnapshotSchedule): string =>
    directory || defaultSnapshotDirectory(config.dataDir);
  const stopping = new AbortController();
  let again = false;
  let working: Promise<void> | undefined;
  let failure = '';

  /** By the schedule as it is now: a snapshot takes time, and `keep` may have been raised meanwhile. */
  async function prune(client: ApiClient, directory: string): Promise<void> {
    const configMap = await readScheduleConfig(client);
    const schedule = scheduleOf(configMap);
    if (configMap === undefined || schedule.everySeconds === 0 || directoryOf(schedule) !== directory) return;
    const removed = await pruneSnapshots(directory, {
      keep: schedule.keep,
      now: now(),
      isOwn: (label) => isTakenBy(configMap, config.nodeName, label),
    });
    if (removed.length > 0) logger.info({ removed }, 'old snapshots removed');
  }

  async function takeIfDue(): Promise<void> {
    const client = options.client();
    if (client === undefined) return;
    const configMap = await readScheduleConfig(client);
    const schedule = scheduleOf(configMap);
    if (schedule.everySeconds === 0) return;
    const directory = directoryOf(schedule);
    const newest = byAge(snapshotsIn(directory), now()).at(-1)?.takenAt.getTime() ?? Number.NEGATIVE_INFINITY;
    const age = now().getTime() - newest;
    if (age >= 0 && age < schedule.everySeconds * 1000) return;
    const draft = draftIn(directory, config.nodeName);
    requireRoom(directory, (await store.store.status()).dbSizeInUse);
    const label = { withoutKeys: false, now: now(), schedule: configMap?.metadata.uid };
    const { bytes } = await takeSnapshot(store, config, label);
    const path = scheduledPath(directory, now());
    await writeSnapshot({ path, draft }, bytes, stopping.signal);
    logger.info({ path }, 'snapshot taken');
    await prune(client, directory);
  }

  function look(): void {
    if (stopping.signal.aborted) return;
    if (working !== undefined) {
      again = true;
      return;
    }
    working = takeIfDue()
      .then(() => {
        failure = '';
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
        look();
      });
  }

  const timer = setInterval(look, pollIntervalMs).unref();
  look();
  return {
    async list() {
      const client = (await store.store.status()).leader === 0n ? undefined : options.client();
      const schedule = scheduleOf(await (client ? readScheduleConfig(client) : localScheduleConfig(store.store)));
      return { schedule, snapshots: snapshotsIn(directoryOf(schedule)), failure };
    },
    look,
    async stop() {
      stopping.abort();
      clearInterval(timer);
      await working;
    },
  };
}
