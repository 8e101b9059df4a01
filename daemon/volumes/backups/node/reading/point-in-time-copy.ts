// Takes a point-in-time copy of a volume.

import { dirname } from 'node:path';
import { endsWithin, unlessAborted } from '../../../../lib/bounded-wait.ts';
import { errorMessage } from '../../../../lib/errors.ts';
import { isolatedFiles } from '../../../../lib/isolated-files/isolated-files.ts';
import type { Timestamps } from '../../../operations/node/copy/timestamps.ts';
import type { JobContext } from '../../../operations/node/job.ts';
import { type Freeze, freezeLimitSeconds, freezeOfPods, thaw, whileFrozen } from './freezer.ts';
import { lock } from './locks.ts';
import { hasChangedSince, outsideWriterNote } from './outside-writers.ts';
import type { DirectoryWatch } from './pod-freezes.ts';
import { runBriefly } from './private-mount.ts';
import type { ScratchGuard } from './scratch-guard.ts';
import type { Method, SnapshotSource } from './snapshots.ts';
import type { UndoRecord } from './undo-record.ts';
import { usersOf, type VolumeUser } from './volume-users.ts';

const startTimeoutMs = 10_000;

export interface PointInTimeOptions {
  readonly place: SnapshotSource;
  readonly timestamps: Timestamps;
  readonly guard: ScratchGuard;
  readonly record: UndoRecord;
  readonly watch: DirectoryWatch;
  readonly notes: string[];
  readonly onThaw?: ((frozenMs: number) => void) | undefined;
}

export const noSnapshot = (cause: unknown): string => `no snapshot of the volume was taken: ${errorMessage(cause)}`;

const makeDirectory = (path: string, signal: AbortSignal): Promise<unknown> =>
  isolatedFiles(path, { signal }).mkdir(path, { recursive: true, mode: 0o700 });

/**
 * Does the preparations for a snapshot that need no freeze. Returns the `methods` that are still worth trying. If the
 * preparations fail, it returns none, and adds the reason to `notes`.
 */
export async function preparePointInTimeCopy(
  { place, guard, record, notes }: PointInTimeOptions,
  methods: Method[],
): Promise<Method[]> {
  const { directory, scratch, signal } = place;
  try {
    if (methods.length === 0) return [];
    await makeDirectory(dirname(scratch), signal);
    await record.owe({ scratch });
    await makeDirectory(scratch, signal);
    await guard.start();
    await firstThatPasses(methods, signal);
    // Dirty pages are flushed now, so that the freeze is shorter.
    await runBriefly(['sync', '-f', directory], { signal });
    return methods;
  } catch (error) {
    signal.throwIfAborted();
    notes.push(noSnapshot(error));
    if (record.debts.scratch !== undefined) await guard.remove();
    return [];
  }
}

/** Drops methods from the front until one passes its check. Rejects with the last one's reason. */
async function firstThatPasses(methods: Method[], signal: AbortSignal): Promise<void> {
  for (;;) {
    const [method] = methods as [Method];
    try {
      return await method.check();
    } catch (error) {
      if (methods.length === 1 || signal.aborted) throw error;
      methods.shift();
    }
  }
}

/** A volume that is ready for its snapshot. */
export interface Prepared {
  readonly context: JobContext;
  readonly options: PointInTimeOptions;
  readonly method: Method;
}

async function withFreeze(freeze: Freeze, record: UndoRecord, signal: AbortSignal, task: Method['take']) {
  await record.owe({ freeze });
  await whileFrozen(freeze, freezeLimitSeconds, signal, task).finally(async () => {
    // Thaw here too, in case the watchdog was killed.
    await thaw(freeze);
    await record.settle('freeze');
  });
}

function takeOne({ options: { place, guard, record }, method }: Prepared, signal: AbortSignal): Promise<unknown> {
  const take: Method['take'] = (signal) => guard.use(signal, method.take);
  if (method.freezes === 'pods') return take(signal);
  return withFreeze({ kind: 'file-system', paths: [place.directory] }, record, signal, take);
}

/** A copy that is made file by file is of one moment only if nothing wrote to the volume meanwhile. */
async function requireUnchanged({ options, method }: Prepared, sinceMs: number, signal: AbortSignal): Promise<void> {
  const isFileByFile = method.fileList !== undefined || (method.freezes === 'pods' && method.catchUp !== undefined);
  if (!isFileByFile || options.timestamps !== 'exact') return;
  if (await hasChangedSince(options.place.directory, sinceMs, signal)) throw new Error(outsideWriterNote);
}

/** Like `Promise.all`, but waits for all tasks to end before it rejects with the first error. */
export async function allEnded(tasks: readonly (Promise<unknown> | undefined)[]): Promise<void> {
  for (const result of await Promise.allSettled(tasks)) if (result.status === 'rejected') throw result.reason;
}

/** The pods of all the volumes, each once. */
export async function usersOfAll(volumes: readonly Prepared[]): Promise<VolumeUser[]> {
  const users = (await Promise.all(volumes.map(({ context }) => usersOf(context, context.operation.source)))).flat();
  users.sort((a, b) => Number(a.uid > b.uid) - Number(a.uid < b.uid) || Number(a.mayWrite) - Number(b.mayWrite));
  return [...new Map(users.map((user) => [user.uid, user])).values()];
}

/**
 * Takes the snapshots of volumes of one namespace in a single freeze. The freeze of their pods is written to `record`
 * beforehand, so that the next kubelet can thaw them after a crash.
 */
export async function takeFrozen(volumes: readonly Prepared[], record: UndoRecord, signal: AbortSignal): Promise<void> {
  const [{ context, method }] = volumes as [Prepared];
  const { kubelet, volume, dataDir } = context;
  // Only one freeze runs on the node at a time. The namespace's lock is taken first, so one namespace cannot fill the
  // queue for the node's lock.
  const unlock = await lock([`${dataDir}/${volume.spec.claimRef?.namespace}`, dataDir], signal);
  const watches = volumes.map(({ options }) => options.watch);
  try {
    const closed = Promise.all(watches.map((watch) => watch.close()));
    if (!(await unlessAborted(endsWithin(startTimeoutMs, closed, { ref: false }), signal)))
      throw new Error('a container is still starting');
    const uids = (await usersOfAll(volumes)).map(({ uid }) => uid);
    const takeAll: Method['take'] = async (signal) => {
      const frozenAtMs = Date.now();
      await allEnded(volumes.map((each) => takeOne(each, signal)));
      await allEnded(volumes.map((each) => requireUnchanged(each, frozenAtMs, signal)));
      if (uids.length > 0) for (const { options } of volumes) options.onThaw?.(Date.now() - frozenAtMs);
    };
    const freezesPods = volumes.length > 1 || method.freezes === 'pods';
    await kubelet.freezes.during(uids, () =>
      freezesPods ? withFreeze(freezeOfPods(uids, kubelet.cgroups), record, signal, takeAll) : takeAll(signal),
    );
  } finally {
    for (const watch of watches) watch.open();
    unlock();
  }
}

/**
 * Takes the snapshot with the first method that works, and returns that method. If none works, returns undefined and
 * adds the reason to `notes`.
 */
export async function takePointInTimeCopy(
  context: JobContext,
  options: PointInTimeOptions,
  [method, ...others]: readonly Method[],
): Promise<Method | undefined> {
  if (method === undefined) return undefined;
  const { place, guard, notes } = options;
  try {
    await takeFrozen([{ context, options, method }], options.record, context.signal);
    return method;
  } catch (error) {
    place.signal.throwIfAborted();
    try {
      await guard.remove();
      // The next method is tried only if a program has failed, which gives the error a `cause`. btrfs, for example, refuses to
      // snapshot a subvolume that has a swap file. A freeze that has exceeded its time limit is not repeated.
      if (others.length === 0 || (error as Error).cause === undefined) throw error;
      await makeDirectory(place.scratch, place.signal);
      await guard.start();
      await firstThatPasses(others, place.signal);
    } catch {
      place.signal.throwIfAborted();
      notes.push(noSnapshot(error));
      return undefined;
    }
    return takePointInTimeCopy(context, options, others);
  }
}
