import { join } from 'node:path';
import { namesIn, removeTree } from '../../host/files.ts';
import { unmountBelow } from '../../host/mount-table.ts';
import { errorMessage } from '../../lib/errors.ts';
import { runningTimeout } from '../../lib/running-timeout.ts';
import { type KubeletPaths, subPathsDirectory, volumeDevicesDirectory, volumesDirectory } from '../paths.ts';
import type { VolumePlugin } from './plugin.ts';
import type { VolumeMetrics } from './volume-metrics.ts';

/** `umount` and CSI drivers time out only after two minutes, and a driver's lock may be held for longer. */
const slowUnmountMs = 30_000;

type Warn = (message: string) => void;

/** Runs a step of the teardown, and warns if it is slow or fails. */
export async function reportingUnmount(
  subject: string,
  warn: Warn,
  step: () => Promise<void>,
  slowMs: number = slowUnmountMs,
): Promise<void> {
  const cancel = runningTimeout(slowMs, () =>
    warn(`UnmountVolume.TearDown has not finished for ${subject} : check that its server, disk or CSI driver responds`),
  );
  try {
    await step();
  } catch (error) {
    warn(`UnmountVolume.TearDown failed for ${subject} : ${errorMessage(error)}`);
    throw error;
  } finally {
    cancel();
  }
}

/** A volume that is stuck must not keep the others, such as an emptyDir that fills the disk. Rejects once all steps have ended. */
async function sideBySide(names: readonly string[], step: (name: string) => Promise<void>): Promise<void> {
  for (const result of await Promise.allSettled(names.map(step))) if (result.status === 'rejected') throw result.reason;
}

/** Takes away what is on disk of a pod's volumes. */
export async function tearDownAll(
  paths: KubeletPaths,
  plugins: readonly VolumePlugin[],
  uid: string,
  metrics: VolumeMetrics,
  warn: Warn,
  signal?: AbortSignal,
): Promise<void> {
  // First: they keep the volumes busy.
  await reportingUnmount('a subPath', warn, () => unmountBelow(subPathsDirectory(paths, uid)));
  await removeTree(subPathsDirectory(paths, uid));
  await removeTree(volumeDevicesDirectory(paths, uid));

  const root = volumesDirectory(paths, uid);
  const tearDownKind = async (kind: string): Promise<void> => {
    const plugin = plugins.find((candidate) => candidate.name.replaceAll('/', '~') === kind);
    if (plugin !== undefined)
      await sideBySide(await namesIn(join(root, kind)), (name) =>
        reportingUnmount(`volume "${name}"`, warn, () =>
          metrics.unmount(plugin.name, () => plugin.tearDown(join(root, kind, name), signal)),
        ),
      );
    await reportingUnmount(kind, warn, () => removeTree(join(root, kind)));
  };
  await sideBySide(await namesIn(root), tearDownKind);
}
