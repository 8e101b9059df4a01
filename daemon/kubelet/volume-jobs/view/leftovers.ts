// Undoes what a view has left behind, after a crash or an error.
import { existsSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { backoffMs } from '../../../lib/backoff.ts';
import type { Logger } from '../../../lib/logger.ts';
import { Mutex } from '../../../lib/mutex.ts';
import { podDirectory } from '../../paths.ts';
import type { JobHost } from '../job.ts';
import { thaw } from './freezer.ts';
import { type PodHook, reportFailure, runHook } from './run-hook.ts';
import { removeScratch } from './snapshots.ts';
import { ViewRecord } from './view-record.ts';
import { runningContainers } from './volume-users.ts';

const retryLimits = { initialMs: 2000, maxMs: 300_000 };
/** After a reboot, a post hook waits so long for its container. */
const containerTimeoutMs = 600_000;

const releases = new Mutex();

export const thawFileSystem = (directory: string | undefined): Promise<void> =>
  thaw({ kind: 'file-system', paths: directory === undefined ? [] : [directory] });

async function release(host: JobHost, record: ViewRecord, waitsForContainers: boolean): Promise<void> {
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

/** Thaws what interrupted views have frozen, and runs their post hooks. */
export const releasePods = (host: JobHost, { waitsForContainers = false } = {}): Promise<void> =>
  releases.run(async () => {
    for (const record of await ViewRecord.leftovers(host.dataDir))
      await release(host, record, waitsForContainers).catch((err: unknown) =>
        host.kubelet.logger.warn({ err, record: record.name }, 'cannot release the pods of an interrupted backup'),
      );
  });

/** For `--stop-all` and `--clean`: a frozen pod cannot end, and no kubelet may come to remove a snapshot. */
export async function undoWithoutRuntime(dataDir: string, logger: Logger): Promise<void> {
  for (const { debts } of await ViewRecord.leftovers(dataDir)) {
    if (debts.freeze !== undefined) await thaw(debts.freeze);
    await thawFileSystem(debts.hookMayFreeze);
  }
  await removeSnapshots(dataDir).catch((err: unknown) =>
    logger.warn({ err }, 'cannot remove the snapshot of a volume'),
  );
}

async function removeSnapshots(dataDir: string, signal?: AbortSignal): Promise<void> {
  const removals = (await ViewRecord.leftovers(dataDir)).map(async ({ name, debts: { scratch } }) => {
    if (scratch === undefined) return;
    await removeScratch(scratch, signal);
    await releases.run(async () =>
      (await ViewRecord.leftovers(dataDir)).find((record) => record.name === name)?.settle('scratch'),
    );
  });
  for (const result of await Promise.allSettled(removals)) if (result.status === 'rejected') throw result.reason;
}

/** Tries until no leftover remains. Never rejects. */
export async function undoLeftovers(host: JobHost, signal?: AbortSignal): Promise<void> {
  const warn = (err: unknown): void => {
    if (!signal?.aborted) host.kubelet.logger.warn({ err }, 'cannot clean up after an interrupted backup; retrying');
  };
  const deadline = performance.now() + containerTimeoutMs;
  for (let failures = 0; !signal?.aborted; failures++) {
    await releasePods(host, { waitsForContainers: performance.now() < deadline }).catch(warn);
    await removeSnapshots(host.dataDir, signal).catch(warn);
    if ((await ViewRecord.leftovers(host.dataDir).catch(warn))?.length === 0) return;
    await sleep(backoffMs(failures, retryLimits), undefined, { ref: false });
  }
}
