// Keeps the leader's components stopped while `balsactl migrate import` holds the cluster.
import { describeHold } from '../k3s/import-hold.ts';
import { holdsCluster, importKey, readImportRecord } from '../store/import-record.ts';
import type { NodeContext, NodeNeeds } from './node-env.ts';

export interface ImportHold {
  readonly problem: string | undefined;
}

/** Restarts at each change of the import record. That restarts the component `leader` too, whose fence the import has invalidated. */
export async function followImportHold(
  { store: { running } }: NodeNeeds<'store'>,
  { state, logger, restart, onStop }: NodeContext<never, 'isPausedByImport'>,
): Promise<ImportHold> {
  const watcher = await running.store.watch({ key: importKey }, { onEvents: restart, onCancel: restart });
  onStop(() => watcher.cancel());
  const { record } = await readImportRecord(running.store);
  const problem = holdsCluster(record) ? describeHold(record) : undefined;
  state.isPausedByImport = problem !== undefined;
  if (problem !== undefined) logger.warn(problem);
  return { problem };
}
