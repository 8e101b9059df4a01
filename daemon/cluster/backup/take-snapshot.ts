import type { Config } from '../../config/options.ts';
import type { RunningStore } from '../../store/embedded.ts';
import type { SnapshotStream } from '../../store/snapshot-file.ts';
import { clusterLabel, type LabelOptions } from './label.ts';

/** A snapshot of this server's copy of the store, with the cluster's keys and settings. Needs no quorum. */
export async function takeSnapshot(
  running: RunningStore,
  config: Config,
  options: LabelOptions,
): Promise<SnapshotStream> {
  const servers = (await running.store.members()).map(({ name }) => name);
  const label = clusterLabel(config, { servers, clusterId: String(running.clusterId) }, options);
  return running.labelledSnapshot(JSON.stringify(label));
}
