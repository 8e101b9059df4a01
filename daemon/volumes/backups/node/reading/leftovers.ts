// Undoes the freezes, hooks and snapshots that a backup or a clone has left behind after a crash or an error.
import { existsSync } from 'node:fs';
import { podDirectory } from '../../../../host/pod-directory.ts';
import { backoffMs } from '../../../../lib/backoff.ts';
import { unlessAborted } from '../../../../lib/bounded-wait.ts';
import type { Logger } from '../../../../lib/logger.ts';
import { KeyedMutex } from '../../../../lib/mutex.ts';
import { pollUntil } from '../../../../lib/retry.ts';
import { parseDirectoryName } from '../../../directories/rules/volume.ts';
import type { JobContext, JobHost } from '../../../operations/node/job.ts';
import { thaw } from './freezer.ts';
import { type PodHook, reportFailure, runHook } from './run-hook.ts';
import { removeScratch } from './snapshots.ts';
import { UndoRecord } from './undo-record.ts';
import { runningContainers } from './volume-users.ts';

const retryLimits = { initialMs: 2000, maxMs: 300_000 };
/** After a reboot, a post hook waits so long for its container. */
const containerTimeoutMs = 600_000;

/** One lock for each record, because a post hook may never end, and must not block the others. */
const releases = new KeyedMutex();

export const thawFileSystem = (directory: string | undefined): Promise<void> =>
  thaw({ kind: 'file-system', paths: directory === undefined ? [] : [directory] });

async function release(host: JobHost, record: UndoRecord, waitsForContainers: boolean): Promise<void> {
  const { freeze, postHooks = [], hookMayFreeze } = record.debts;
  if (freeze !== undefined) await thaw(freeze);
  const waiting: PodHook[] = [];
  try {
    for (const podHook of postHooks) {
      const { pod, hook } = podHook;
      if (!existsSync(podDirectory(host.kubelet.paths, pod.uid))) continue;
      const running = await runningContainers(host, pod.uid);
      if (waitsForContainers && !running.some(({ metadata }) => metadata?.name === hook.container)) {
        waiting.push(podHook);
        continue;
      }
      const failure = await runHook(host, hook, running);
      if (failure !== undefined) reportFailure(host, podHook, failure);
    }
  } finally {
    await thawFileSystem(hookMayFreeze);
  }
  if (waiting.length === 0) return record.settle('freeze', 'hookMayFreeze', 'postHooks');
  await record.owe({ freeze: undefined, hookMayFreeze: undefined, postHooks: waiting });
}

const leftoverNamed = async (dataDir: string, name: string): Promise<UndoRecord | undefined> =>
  (await UndoRecord.leftovers(dataDir)).find((record) => record.name === name);

/** Runs `task` with the record as it is by then, unless that has gone. */
const withLeftover = (dataDir: string, name: string, task: (record: UndoRecord) => Promise<void>): Promise<void> =>
  releases.run(name, async () => {
    const record = await leftoverNamed(dataDir, name);
    if (record !== undefined) await task(record);
  });

/** Thaws what interrupted backups and clones have frozen, and runs their post hooks, except those of other namespaces. */
export async function releasePods(context: JobContext): Promise<void> {
  const { kubelet, dataDir, operation, signal } = context;
  const { volume, path } = operation.source;
  const namespace = parseDirectoryName(path)?.claim?.namespace;
  for (const { name, debts } of await UndoRecord.leftovers(dataDir)) {
    if (!name.startsWith(`${volume}.`) && debts.postHooks?.every(({ pod }) => pod.namespace !== namespace)) continue;
    const released = withLeftover(dataDir, name, (record) => release(context, record, false)).catch((err: unknown) =>
      kubelet.logger.warn({ err, record: name }, 'cannot resume the pods of an interrupted backup'),
    );
    await unlessAborted(released, signal);
  }
}

async function removeSnapshot(dataDir: string, { name, debts: { scratch } }: UndoRecord, signal?: AbortSignal) {
  if (scratch === undefined) return;
  await removeScratch(scratch, signal);
  await withLeftover(dataDir, name, (record) => record.settle('scratch'));
}

/** For `--stop-all` and `--clean`: a frozen pod cannot end, and no kubelet may come to remove a snapshot. */
export async function undoWithoutRuntime(dataDir: string, logger: Logger): Promise<void> {
  const records = await UndoRecord.leftovers(dataDir);
  for (const { debts } of records) {
    if (debts.freeze !== undefined) await thaw(debts.freeze);
    await thawFileSystem(debts.hookMayFreeze);
  }
  const warn = (err: unknown): void => logger.warn({ err }, 'cannot remove the snapshot of a volume');
  await Promise.all(records.map((record) => removeSnapshot(dataDir, record).catch(warn)));
}

/** Tries until no leftover remains. Never rejects. */
export async function undoLeftovers(host: JobHost, signal?: AbortSignal): Promise<void> {
  const { kubelet, dataDir } = host;
  const warn = (err: unknown): void => {
    if (!signal?.aborted) kubelet.logger.warn({ err }, 'cannot clean up after an interrupted backup; retrying');
  };
  const deadline = performance.now() + containerTimeoutMs;
  const untilDone = async (attempt: () => Promise<boolean>): Promise<void> => {
    await pollUntil(async () => signal?.aborted || attempt().catch(warn), {
      intervalMs: (failures) => backoffMs(failures, retryLimits),
      ref: false,
    });
  };
  const undo = async ({ name }: UndoRecord): Promise<boolean> => {
    await withLeftover(dataDir, name, (record) => release(host, record, performance.now() < deadline)).catch(warn);
    const released = await leftoverNamed(dataDir, name);
    if (released !== undefined) await removeSnapshot(dataDir, released, signal);
    return (await leftoverNamed(dataDir, name)) === undefined;
  };
  await untilDone(async () => {
    await Promise.all((await UndoRecord.leftovers(dataDir)).map((record) => untilDone(() => undo(record))));
    return true;
  });
}

/** Cleans up after a volume was read. A failure is retried later, and does not fail the backup. */
export async function cleanUp({ kubelet, workers, nodeName, dataDir }: JobHost, record: UndoRecord): Promise<void> {
  const { scratch } = record.debts;
  try {
    if (scratch !== undefined) await removeScratch(scratch);
    await record.settle('scratch');
  } catch (err) {
    kubelet.logger.warn({ err, path: scratch }, 'cannot remove the snapshot of a volume; retrying');
  }
  record.close();
  if (Object.keys(record.debts).length > 0) void undoLeftovers({ kubelet, workers, nodeName, dataDir });
}
