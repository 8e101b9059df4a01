import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { namesIn } from '../../host/files.ts';
import { unmountBelow } from '../../host/mount-table.ts';
import type { Logger } from '../../lib/logger.ts';
import { pluginName as csi, pluginsDirectory } from '../csi/volume-data.ts';
import {
  type KubeletPaths,
  podsDirectory,
  subPathsDirectory,
  volumeDevicesDirectory,
  volumeDirectory,
} from '../paths.ts';
import { connectRuntime } from '../runtime/cri.ts';
import { nfs } from '../volumes/nfs.ts';
import { stopAllPods } from './stop-all-pods.ts';

/** A pod's directories for the kinds of volumes that another pod may serve. */
const servedDirectories = (paths: KubeletPaths, uid: string): string[] => [
  ...[csi, nfs.name].map((plugin) => volumeDirectory(paths, uid, plugin, '')),
  volumeDevicesDirectory(paths, uid),
];

/**
 * Stops the pods that have a CSI or NFS volume, and unmounts their volumes. Call this before the other pods stop: one of those may
 * serve the volumes, as Longhorn's do, and the last writes would be lost. The caller's own stop and unmount report what remains.
 */
export async function stopVolumeUsers(
  endpoint: string,
  {
    dataDir,
    podLogsDir,
    nodeName,
  }: { readonly dataDir: string; readonly podLogsDir: string; readonly nodeName: string },
  logger: Logger,
): Promise<void> {
  const paths = { root: join(dataDir, 'kubelet'), podLogs: podLogsDir };
  const uids = (await namesIn(podsDirectory(paths))).filter((uid) => servedDirectories(paths, uid).some(existsSync));
  if (uids.length === 0) return;
  using runtime = connectRuntime(endpoint);
  try {
    const failures = await stopAllPods(runtime, nodeName, logger, uids);
    if (failures.length > 0) throw new Error(failures.join('; '));
    const ofPods = uids.flatMap((uid) => [subPathsDirectory(paths, uid), ...servedDirectories(paths, uid)]);
    for (const directory of [...ofPods, join(pluginsDirectory(paths), csi)]) await unmountBelow(directory);
  } catch (err) {
    logger.warn({ err }, 'cannot release the CSI and NFS volumes before the other pods stop');
  }
}
