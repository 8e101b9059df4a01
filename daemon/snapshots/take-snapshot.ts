import type { Config } from '../config/options.ts';
import { version } from '../lib/version.ts';
import { readKeyFile } from '../secrets-encryption/key-file.ts';
import type { RunningStore } from '../store/embedded/embedded.ts';
import type { SnapshotStream } from '../store/snapshot/snapshot-file.ts';
import { encryptSnapshot } from './encrypted-snapshot.ts';
import { clusterLabel, type LabelOptions } from './label.ts';
import type { SnapshotPassword } from './snapshot-password.ts';

/** A snapshot of this server's copy of the store, with the cluster's keys and settings. Needs no quorum. */
export async function takeSnapshot(
  running: RunningStore,
  config: Config,
  options: LabelOptions,
): Promise<SnapshotStream> {
  const servers = (await running.store.members()).map(({ name }) => name);
  const label = clusterLabel(config, { servers, clusterId: String(running.clusterId) }, options);
  const snapshot = await running.labelledSnapshot(JSON.stringify(label));
  if (readKeyFile(config.dataDir).keys.length === label.secretsKeys?.keys.length) return snapshot;
  // A rotation has added a key since the label was made. The stream closes its file only once it has begun.
  for await (const _ of snapshot.bytes) break;
  return takeSnapshot(running, config, options);
}

/** Takes the snapshot at the first read. A stream of `takeSnapshot` that nobody reads keeps a copy of the store on the disk. */
export async function* snapshotBytes(
  running: RunningStore,
  config: Config,
  options: LabelOptions,
): AsyncGenerator<Buffer> {
  yield* (await takeSnapshot(running, config, options)).bytes;
}

export function encryptedSnapshotBytes(
  running: RunningStore,
  config: Config,
  options: LabelOptions,
  password: SnapshotPassword,
): AsyncGenerator<Buffer> {
  const origin = { version, takenAt: options.now.toISOString(), server: config.nodeName, schedule: options.schedule };
  return encryptSnapshot(snapshotBytes(running, config, options), password, origin);
}
