// Takes DRBD's devices down outside of a volume's loop: for `--stop-all`, `--clean`, a shutdown, and a volume's deletion.

import type { PersistentVolume } from '../../../apimachinery/types/core-v1.ts';
import type { Logger } from '../../../lib/logger.ts';
import { every } from '../../../lib/periodic.ts';
import { signalProcess, waitForExit } from '../../../lib/processes.ts';
import { recordedDirectories } from '../../directories/node/directories.ts';
import type { LocalPath } from '../../directories/rules/volume.ts';
import type { TrashHost } from '../../trash/node/put.ts';
import { type Replication, sumOfDecisions } from '../rules/record.ts';
import { copiesBeside } from './copy-files.ts';
import { isModuleLoaded } from './drbd/status.ts';
import { LocalCopy } from './local-copy.ts';
import { trashCopy } from './trash-copy.ts';

const exitTimeoutMs = 10_000;
const suspensionCheckMs = 1000;

/**
 * Runs `stopPods` while balsad is stopped, and then removes the node's devices. Nothing would resume a volume that has
 * lost its peer, so its users are killed instead of being waited for.
 *
 * A copy whose disk is still up to date after it has disconnected has every write that the volume can acknowledge before
 * the next decision. With its record in `records`, it gets a note of that clean stop, and can later go on without the other.
 */
export async function stopCopiesAfter<T>(
  dataDir: string,
  logger: Logger,
  stopPods: (copies: readonly LocalCopy[]) => Promise<T>,
  records: readonly Replication[] = [],
): Promise<T> {
  if (!isModuleLoaded()) return stopPods([]);

  const copies: LocalCopy[] = [];
  for (const path of await recordedDirectories(dataDir)) {
    const found = await copiesBeside(path).catch((err: unknown) => logger.warn({ err, path }, 'cannot read a volume'));
    copies.push(...(found ?? []).map((files) => new LocalCopy(files, logger)));
  }

  const upToDate = new Set<LocalCopy>();
  const disconnect = async (copy: LocalCopy): Promise<void> => {
    if ((await copy.device.status()) === undefined) return;
    await copy.device.disconnect();
    const { disk, connection } = (await copy.device.status())?.state ?? {};
    if (disk === 'UpToDate' && connection === 'StandAlone') upToDate.add(copy);
  };
  const cutOffIfSuspended = async (copy: LocalCopy): Promise<void> => {
    if (!(await copy.device.status())?.state.isSuspended) return;
    await disconnect(copy);
    await copy.cutOff();
  };
  const watch = every(suspensionCheckMs, { logger }, async () => {
    for (const copy of copies)
      await cutOffIfSuspended(copy).catch((err: unknown) => logger.warn({ err }, 'cannot end a suspended volume'));
  });
  let result: T;
  try {
    result = await stopPods(copies);
    for (const copy of copies) if ((await copy.device.status()) !== undefined) await copy.unmount();
  } finally {
    await watch.stop();
  }
  for (const copy of copies) {
    await disconnect(copy);
    await copy.remove();
    const record = records.find((one) => one.copies.some(({ id }) => id === copy.files.id));
    if (record === undefined || !upToDate.has(copy)) continue;
    await copy.files
      .noteCleanStop(sumOfDecisions(record))
      .catch((err: unknown) => logger.warn({ err }, 'cannot note the clean stop of a replicated volume'));
  }
  return result;
}

/** Waits for `podsStopped`, and ends the volumes' other processes as the host's shutdown would a moment later. */
export function stopCopiesAtShutdown(
  dataDir: string,
  logger: Logger,
  podsStopped: Promise<void>,
  records: readonly Replication[],
): Promise<unknown> {
  const endProcesses = async (copy: LocalCopy): Promise<void> => {
    await podsStopped;
    for (const signal of ['SIGTERM', 'SIGKILL'] as const) {
      const pids = await copy.processes();
      for (const pid of pids) signalProcess(pid, signal);
      await waitForExit(pids, exitTimeoutMs);
    }
  };
  return stopCopiesAfter(dataDir, logger, (copies) => Promise.all(copies.map(endProcesses)), records);
}

/**
 * Moves the copies that no record names, such as an orphan's, to the trash. The caller has read the volume's own order
 * to delete it.
 */
export async function trashCopiesBeside(host: TrashHost, volume: PersistentVolume, place: LocalPath): Promise<void> {
  const { logger, signal } = host;
  for (const files of await copiesBeside(place.path, signal)) {
    await new LocalCopy(files, logger, signal).takeDown();
    await trashCopy(host, { volume, place, copy: { id: files.id, role: 'Doubtful' } }, files);
    await files.remove();
  }
}
