import type {
  ListSnapshotsResponse,
  SaveSnapshotRequest,
  SaveSnapshotResponse,
  SnapshotSchedule as ScheduleMessage,
  Snapshot,
  UploadSnapshotRequest,
} from '../../proto/generated/balsa/control/v1/control.ts';
import { apiError } from '../apimachinery/api-error.ts';
import type { Config } from '../config/options.ts';
import type { RestCaller } from '../rpc/rest-caller.ts';
import type { SnapshotUploads } from '../snapshots/s3/snapshot-uploads.ts';
import { type SnapshotSchedule, scheduleData, scheduleName } from '../snapshots/schedule-config.ts';
import { lacksPasswordFor, leavesDataDirectory } from '../snapshots/snapshot-destination.ts';
import { snapshotMessage } from '../snapshots/snapshot-message.ts';
import { snapshotPasswordsOf } from '../snapshots/snapshot-password.ts';
import type { RunningSchedule } from '../snapshots/snapshot-schedule.ts';
import { takeSnapshot } from '../snapshots/take-snapshot.ts';
import type { RunningStore } from '../store/embedded/embedded.ts';

export async function* saveSnapshot(
  store: RunningStore,
  config: Config,
  { withoutKeys }: SaveSnapshotRequest,
): AsyncIterable<SaveSnapshotResponse> {
  const { size, bytes } = await takeSnapshot(store, config, { withoutKeys, now: new Date() });
  for await (const chunk of bytes) yield { chunk, size: BigInt(size) };
}

const toMessage = (schedule: SnapshotSchedule): ScheduleMessage => ({
  ...schedule,
  everySeconds: BigInt(schedule.everySeconds),
});

export async function listSnapshots(running: RunningSchedule): Promise<ListSnapshotsResponse> {
  const { schedule, snapshots, failure } = await running.list();
  return { schedule: toMessage(schedule), failure, snapshots: snapshots.map(snapshotMessage) };
}

function uploadsOf({ uploads }: RunningSchedule): SnapshotUploads {
  if (uploads !== undefined) return uploads;
  throw apiError(
    'BadRequest',
    'this server has no bucket for snapshot files: start balsad with --etcd-s3-endpoint, --etcd-s3-bucket and --etcd-s3-credentials-file. To save a snapshot to the repository of backup-config instead, run balsactl volume backup --all',
  );
}

export async function uploadSnapshot(running: RunningSchedule, request: UploadSnapshotRequest): Promise<Snapshot> {
  return snapshotMessage(await uploadsOf(running).save(request.name, request.withoutKeys));
}

export async function listUploadedSnapshots(running: RunningSchedule): Promise<ListSnapshotsResponse> {
  const snapshots = (await uploadsOf(running).list()).map(snapshotMessage);
  return { ...(await listSnapshots(running)), snapshots };
}

/** Stores the schedule for all servers. Throws ApiError for an invalid schedule. */
export async function scheduleSnapshots(
  caller: RestCaller,
  running: RunningSchedule,
  config: Config,
  wanted: ScheduleMessage,
): Promise<ScheduleMessage> {
  const { keep, directory } = wanted;
  const everySeconds = Number(wanted.everySeconds);
  if (everySeconds > 0 && everySeconds < 60) throw apiError('BadRequest', 'every: at least a minute');
  if (everySeconds > 0 && keep < 1) throw apiError('BadRequest', 'keep: at least 1');
  if (everySeconds >= 1e9 || keep >= 1e9) throw apiError('BadRequest', 'every, keep: less than 1000000000');
  if (directory !== '' && !directory.startsWith('/')) throw apiError('BadRequest', 'directory: an absolute path');
  const needsPassword = everySeconds > 0 && directory !== '' && leavesDataDirectory(directory, config.dataDir);
  if (needsPassword && snapshotPasswordsOf(config).length === 0)
    throw apiError('BadRequest', lacksPasswordFor(directory));

  await caller.json({
    method: 'PATCH',
    path: `/api/v1/namespaces/kube-system/configmaps/${scheduleName}`,
    query: { fieldManager: 'balsactl', force: 'true' },
    contentType: 'application/apply-patch+yaml',
    body: JSON.stringify({
      apiVersion: 'v1',
      kind: 'ConfigMap',
      metadata: { name: scheduleName, namespace: 'kube-system' },
      data: { ...scheduleData({ everySeconds, keep, directory }), cronEverySeconds: '' },
    }),
  });
  running.poll();
  return toMessage({ everySeconds, keep, directory });
}
