// Reads and changes a snapshot's objects. The changes are the restored store's first writes, so nothing acts before them.
import { parseExact, stringifyExact } from '../apimachinery/exact-json.ts';
import type { Node, PersistentVolume } from '../apimachinery/types/core-v1.ts';
import type { StorageClass } from '../apimachinery/types/storage-v1.ts';
import type { SettingsRecord } from '../settings/settings-record.ts';
import { snapshotValues } from '../store/snapshot/snapshot-values.ts';
import type { PutRequest } from '../store/store.ts';

const volumesPrefix = '/registry/persistentvolumes/';
const nodesPrefix = '/registry/minions/';
const classesPrefix = '/registry/storageclasses/';
const settingsKey = '/balsa/settings/cluster';

export interface SnapshotObjects {
  readonly volumes: readonly PersistentVolume[];
  readonly nodes: readonly Node[];
  readonly classes: readonly StorageClass[];
  readonly settings: SettingsRecord | undefined;
  /** Some PersistentVolumes are left out, because they are encrypted or were stored by kube-apiserver. */
  readonly hasUnreadableVolumes: boolean;
}

/** A damaged object must not prevent the restore. */
function parsed<T>(value: Buffer): T | undefined {
  try {
    return parseExact(value.toString()) as T;
  } catch {
    return undefined;
  }
}

export async function readSnapshotObjects(snapshot: string): Promise<SnapshotObjects> {
  const values = [...(await snapshotValues(snapshot, [volumesPrefix, nodesPrefix, classesPrefix, settingsKey]))];
  const below = <T>(prefix: string): (T | undefined)[] =>
    values.filter(([key]) => key.startsWith(prefix)).map(([, value]) => parsed<T>(value));
  const volumes = below<PersistentVolume>(volumesPrefix);
  return {
    volumes: volumes.flatMap((volume) => (volume?.metadata && volume.spec ? volume : [])),
    nodes: below<Node>(nodesPrefix).flatMap((node) => (node?.metadata ? node : [])),
    classes: below<StorageClass>(classesPrefix).flatMap((one) => (one?.metadata ? one : [])),
    settings: below<SettingsRecord>(settingsKey)[0],
    hasUnreadableVolumes: volumes.includes(undefined),
  };
}

const put = (key: string, value: object): PutRequest => ({
  key: Buffer.from(key),
  value: Buffer.from(stringifyExact(value)),
});

export const putVolume = (volume: PersistentVolume): PutRequest => put(volumesPrefix + volume.metadata.name, volume);

export const putSettings = (record: SettingsRecord): PutRequest => put(settingsKey, record);
