import { createHash } from 'node:crypto';
import { apiError } from '../../apimachinery/api-error.ts';
import { hasSnapshotSize } from '../../store/snapshot/snapshot-file.ts';
import { type SnapshotFile, timeInName, timeOf } from '../snapshot-directory.ts';
import type { Bucket, BucketObject } from './bucket.ts';

/**
 * Identifies the cluster that owns scheduled snapshots. A restored cluster has a new ID, so it leaves the old cluster's
 * snapshots alone.
 */
export interface Owner {
  readonly clusterId: string;
  /** The uid of the schedule's ConfigMap. */
  readonly schedule: string;
  readonly server: string;
}

const scheduledPrefix = 'scheduled-';
const suffix = '.snapshot';
/** Shortens the server's name, so that the whole object name fits where objects are stored as files. */
const shortened = (server: string): string => server.slice(0, 150);

function prefixOf({ clusterId, schedule, server }: Owner): string {
  const tag = createHash('sha256').update(`${clusterId} ${schedule} ${server}`).digest('hex').slice(0, 16);
  return `${scheduledPrefix}${shortened(server)}-${tag}-`;
}

export const scheduledObjectName = (owner: Owner, time: Date): string =>
  `${prefixOf(owner)}${timeInName(time)}${suffix}`;

export const isOwnedBy = (owner: Owner, name: string): boolean =>
  name.startsWith(prefixOf(owner)) && timeOf(name.slice(prefixOf(owner).length)) !== undefined;

/** The name of a snapshot that a user asks for. Throws on one that is no plain file name, or that retention could match. */
export function onDemandObjectName(wanted: string, server: string, time: Date): string {
  if (wanted === '') return `on-demand-${shortened(server)}-${timeInName(time)}${suffix}`;
  if (!/^[a-zA-Z0-9][\w.-]{0,199}$/.test(wanted) || wanted.startsWith(scheduledPrefix))
    throw apiError(
      'BadRequest',
      `${JSON.stringify(wanted)}: a name has letters, digits, . _ and -, and does not begin with ${scheduledPrefix}`,
    );
  return wanted.endsWith(suffix) ? wanted : `${wanted}${suffix}`;
}

/** The time in the name if it has one, else that of the upload. */
export const takenAtOf = ({ name, modifiedAt }: BucketObject): Date =>
  timeOf(name.slice(-`${timeInName(new Date(0))}${suffix}`.length)) ?? modifiedAt;

/** The snapshots of all servers and clusters in the folder, oldest first, without objects that are cut short. */
export async function snapshotsInBucket(bucket: Bucket): Promise<SnapshotFile[]> {
  return (await bucket.list())
    .filter(({ name, size }) => name.endsWith(suffix) && hasSnapshotSize(size))
    .map((object) => ({ path: bucket.urlOf(object.name), size: object.size, takenAt: takenAtOf(object) }))
    .sort((a, b) => a.takenAt.getTime() - b.takenAt.getTime());
}
