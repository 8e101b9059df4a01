import { unlessAlreadyExists, unlessNotFound } from '../apimachinery/api-error.ts';
import type { ConfigMap } from '../apimachinery/types/core-v1.ts';
import { configmaps } from '../apimachinery/types/resources.ts';
import type { ApiClient } from '../client/api-client.ts';
import type { Store } from '../store/store.ts';
import type { SnapshotOrigin } from './label.ts';

/** The ConfigMap in kube-system that every server follows. */
export const scheduleName = 'balsa-snapshot-schedule';
const key = { namespace: 'kube-system', name: scheduleName };

export interface SnapshotSchedule {
  /** 0: never. */
  readonly everySeconds: number;
  /** The times of k3s's `etcd-snapshot-schedule-cron`, which replace the interval. */
  readonly cron?: string;
  /** 0: all. */
  readonly keep: number;
  /** Empty: `snapshots` in the data directory. */
  readonly directory: string;
}

/** The number of snapshots that a new cluster keeps, and `balsactl snapshot schedule` without `--keep`. */
export const defaultKeep = 7;

const defaultSchedule: SnapshotSchedule = { everySeconds: 12 * 3600, keep: defaultKeep, directory: '' };

export const scheduleData = ({ everySeconds, keep, directory }: SnapshotSchedule): Record<string, string> => ({
  everySeconds: String(everySeconds),
  keep: String(keep),
  directory,
});

/** `cron` counts while `cronEverySeconds` equals `everySeconds`, so it ends when an interval is set. */
function cronOf({ cron, cronEverySeconds, everySeconds }: Readonly<Record<string, string>>): { cron?: string } {
  return cron && cronEverySeconds === everySeconds ? { cron } : {};
}

/** Anybody with the right may edit the ConfigMap: what is no whole number counts as 0, which takes and removes nothing. */
export function scheduleOf(configMap: ConfigMap | undefined): SnapshotSchedule {
  const { everySeconds = '', keep = '', directory = '' } = configMap?.data ?? {};
  const number = (text: string): number => (/^\d{1,9}$/.test(text.trim()) ? Number(text) : 0);
  return { everySeconds: number(everySeconds), keep: number(keep), directory, ...cronOf(configMap?.data ?? {}) };
}

export const readScheduleConfig = (client: ApiClient): Promise<ConfigMap | undefined> =>
  unlessNotFound(client.get(configmaps, key));

/** As this server's copy of the store has it, for when there is no quorum. Throws when ConfigMaps are encrypted. */
export async function localScheduleConfig(store: Store): Promise<ConfigMap | undefined> {
  const stored = Buffer.from(`/registry/configmaps/${key.namespace}/${key.name}`);
  const text = (await store.range({ key: stored, serializable: true })).kvs[0]?.value.toString();
  if (text?.startsWith('{') === false)
    throw new Error('the schedule cannot be read without a quorum: look into the directory of the snapshots');
  return text === undefined ? undefined : (JSON.parse(text) as ConfigMap);
}

/** Gives a new cluster its schedule. */
export async function createDefaultSchedule(client: ApiClient): Promise<void> {
  await unlessAlreadyExists(client.create(configmaps, { metadata: { ...key }, data: scheduleData(defaultSchedule) }));
}

/** Whether this schedule took the snapshot on this server. A label without a format names no schedule: its time decides. */
export function isTakenBy({ metadata }: ConfigMap, server: string, label: SnapshotOrigin): boolean {
  if (label.server !== server) return false;
  if (label.format !== undefined) return label.schedule !== undefined && label.schedule === metadata.uid;
  return Date.parse(label.takenAt) >= Date.parse(metadata.creationTimestamp ?? '');
}
