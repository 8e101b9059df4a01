import { existsSync } from 'node:fs';
import { realpath } from 'node:fs/promises';
import { join } from 'node:path';
import type { Config } from '../config/config.ts';
import { wasRemoved } from '../data-directory/left-cluster.ts';
import { claimRunDir, stopDaemon } from '../data-directory/run-dir.ts';
import { unmountBelow, unshareMounts } from '../host/mount-table.ts';
import { kubeletLinkOf, refuseSharedDirectory, unlinkKubeletDirectory } from '../kubelet/customary-link.ts';
import { stopAllPods } from '../kubelet/pods/stop-all-pods.ts';
import { stopVolumeUsers } from '../kubelet/pods/stop-volume-users.ts';
import type { Logger } from '../lib/logger.ts';
import { interruptedBackupsOf, loadStopCopies, unmountImages } from '../volumes/entries/node/index.ts';
import { removeDataPlane } from './clean.ts';
import { withRuntime } from './resume-runtime.ts';
import { findRunRecord, ownNetworkNamespace } from './run-record.ts';
import { isRunByService, stopService } from './service.ts';

/** `--stop-all`: leaves the node with this data directory as a reboot would, with nothing running and all data in place. */
export async function stopAll(given: Config, logger: Logger): Promise<void> {
  const record = await findRunRecord(given);
  if (record === undefined)
    throw new Error(
      `--stop-all: ${given.runDir} has no record of a node with the data directory ${given.dataDir}, so nothing was stopped. Give the node's --data-dir and --run-dir; this version of balsad must have started there since the boot`,
    );
  if (record.networkNamespace !== ownNetworkNamespace())
    throw new Error(
      `--stop-all: the node ran in another network namespace, ${record.networkNamespace}: run this command there`,
    );
  const config = { ...given, ...record.options };
  if (await isRunByService(config)) await stopService();
  await stopDaemon(config.runDir);
  await stopWorkloads(config, logger);
}

/** The cluster replaces the pods of a node that it has removed, so they must not run on. The node's components have stopped. */
export async function stopAllIfRemoved(given: Config, logger: Logger): Promise<void> {
  if (!wasRemoved(given.dataDir)) return;
  try {
    const record = await findRunRecord(given);
    if (record?.networkNamespace === ownNetworkNamespace())
      await stopWorkloads({ ...given, ...record.options }, logger);
  } catch (err) {
    logger.error({ err }, 'this node was removed, but its pods may still run: run balsad --stop-all');
  }
}

async function stopWorkloads(config: Config, logger: Logger): Promise<void> {
  const root = await realpath(config.dataDir);
  // A server that runs no pods has no rules either; those of the host are another node's.
  if (!['kubelet', 'containerd'].some((name) => existsSync(join(root, name)))) return;
  await refuseSharedDirectory(kubeletLinkOf(config.dataDir));
  const release = claimRunDir(config.runDir);
  try {
    logger.info('stopping pods');
    const { stopCopiesAfter } = await loadStopCopies();
    const failures = await stopCopiesAfter(root, logger, async () => {
      await (await interruptedBackupsOf(root))?.undoWithoutRuntime(root, logger);
      const unstopped = await withRuntime(config, logger, async (runtime, endpoint) => {
        await stopVolumeUsers(endpoint, config, logger);
        return stopAllPods(runtime, config.nodeName, logger);
      });
      return unstopped ?? [];
    });
    for (const name of ['kubelet/pods', 'kubelet/plugins'])
      await unmountBelow(join(root, name), (point) => point === join(root, name));
    await unmountImages(root);
    await unshareMounts(join(root, 'kubelet'));
    await unmountBelow(join(root, 'kubelet-memory'));
    await unlinkKubeletDirectory(kubeletLinkOf(config.dataDir));
    await removeDataPlane(config, logger);
    if (failures.length > 0) throw new Error(`--stop-all: these did not stop cleanly:\n${failures.join('\n')}`);
  } finally {
    release();
  }
}
