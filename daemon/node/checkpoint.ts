import { removeCheckpoint } from '../data-directory/checkpoint-files.ts';
import { startPeriodicCheck } from '../lib/periodic.ts';
import { CheckpointWriter } from '../offline/writer.ts';
import type { NodeContext, NodeNeeds } from './node-env.ts';

const memberCheckMs = 5000;

/** The only server of a cluster always has its own API: it keeps no checkpoint until a second server joins. */
export async function startCheckpoint(
  { store }: NodeNeeds<'store'>,
  { config, logger, signal, later, onStop }: NodeContext,
): Promise<CheckpointWriter> {
  const { dataDir, runDir, nodeName } = config;
  const client = () => later('access')().clients.kubelet;
  const writer = new CheckpointWriter({ dataDir, runDir, nodeName, client, signal, logger });
  // An agent has no store.
  if (store?.isOnlyServer !== true) {
    writer.start();
    return writer;
  }
  discardCheckpoint(undefined, { config, logger });
  const check = startPeriodicCheck(memberCheckMs, logger, async () => {
    try {
      if ((await store.running.store.members()).length === 1) return true;
      writer.start();
      void check.stop();
    } catch (err) {
      logger.debug({ err }, 'cannot count the servers');
    }
    return true;
  });
  onStop(() => check.stop());
  return writer;
}

export function discardCheckpoint(_: unknown, { config, logger }: Pick<NodeContext, 'config' | 'logger'>): void {
  try {
    removeCheckpoint(config.dataDir);
  } catch (err) {
    logger.error({ err }, 'cannot remove the checkpoint');
  }
}
