// Takes the snapshot of one instant, and keeps it from filling the disk.
import { dirname } from 'node:path';
import { unlessAborted } from '../../../lib/bounded-wait.ts';
import { errorMessage } from '../../../lib/errors.ts';
import { isolatedFiles } from '../../../lib/isolated-files/isolated-files.ts';
import { every } from '../../../lib/periodic.ts';
import type { DirectoryWatch } from '../../volumes/pod-freezes.ts';
import type { JobContext } from '../job.ts';
import { type Freeze, freezeOfPods, thaw, whileFrozen } from './freezer.ts';
import { lock, within } from './locks.ts';
import { type Method, methodsFor, type Place, removeScratch } from './snapshots.ts';
import { runBriefly } from './view-mount.ts';
import type { ViewRecord } from './view-record.ts';
import { usersOf } from './volume-users.ts';

/** Less than the 15 s of a leader's lease in client-go. */
const freezeLimitSeconds = 10;
const startTimeoutMs = 10_000;
const roomIntervalMs = 1000;

export interface InstantOptions {
  readonly place: Place;
  readonly record: ViewRecord;
  readonly watch: DirectoryWatch;
  readonly notes: string[];
}

export const noSnapshot = (cause: unknown): string => `no snapshot of the volume was taken: ${errorMessage(cause)}`;

/** A snapshot takes space as the pods overwrite their files. It must leave them 2% of the disk, or 512 MiB. */
async function hasRoom({ scratch, signal }: Place, reserves: number): Promise<boolean> {
  const { bavail, blocks, bsize } = await isolatedFiles(scratch, { signal }).statfs(scratch);
  return bavail * bsize >= reserves * Math.min(blocks * bsize * 0.02, 512 * 2 ** 20);
}

/** Calls `onFull` when a snapshot should give its space back. Returns the end of the watch. */
export function watchRoom({ kubelet: { logger } }: JobContext, place: Place, onFull: () => void): () => void {
  const timer = every(roomIntervalMs, { logger }, async () => {
    // A disk that does not answer is the reader's to report.
    if (!(await hasRoom(place, 1).catch(() => true))) onFull();
  });
  return () => void timer.stop();
}

const makeDirectory = (path: string, signal: AbortSignal): Promise<unknown> =>
  isolatedFiles(path, { signal }).mkdir(path, { recursive: true, mode: 0o700 });

/** Does all that needs no freeze. Returns the methods to try, and notes why there is none on a file system that has some. */
export async function prepareInstant({ place, record, notes }: InstantOptions): Promise<Method[]> {
  const { directory, scratch, signal } = place;
  const methods = await methodsFor(place);
  try {
    if (methods.length === 0) return [];
    await makeDirectory(dirname(scratch), signal);
    await record.owe({ scratch });
    await makeDirectory(scratch, signal);
    if (!(await hasRoom(place, 2))) throw new Error('its disk is nearly full');
    await firstThatPasses(methods, signal);
    // What is written now need not be written during the freeze.
    await runBriefly(['sync', '-f', directory], { signal });
    return methods;
  } catch (error) {
    signal.throwIfAborted();
    notes.push(noSnapshot(error));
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

async function takeFrozen(context: JobContext, { place, record, watch }: InstantOptions, method: Method) {
  const { kubelet, operation, volume, signal, dataDir } = context;
  // One freeze at a time on the node, and the namespaces take turns.
  const unlock = await lock([`${dataDir}/${volume.spec.claimRef?.namespace}`, dataDir], signal);
  try {
    if (!(await unlessAborted(within(startTimeoutMs, watch.close()), signal)))
      throw new Error('a container is still starting');
    const uids = (await usersOf(context, operation.source)).map(({ uid }) => uid);
    const freeze: Freeze =
      method.freezes === 'pods'
        ? freezeOfPods(uids, kubelet.cgroups)
        : { kind: 'file-system', paths: [place.directory] };
    await record.owe({ freeze });
    await kubelet.freezes.during(uids, () =>
      whileFrozen(freeze, freezeLimitSeconds, signal, method.take).finally(async () => {
        // The watchdog may have been killed.
        await thaw(freeze);
        await record.settle('freeze');
      }),
    );
  } finally {
    watch.open();
    unlock();
  }
}

/** Returns the method that has taken the snapshot, or notes why none has. */
export async function takeInstant(
  context: JobContext,
  options: InstantOptions,
  [method, ...others]: readonly Method[],
): Promise<Method | undefined> {
  if (method === undefined) return undefined;
  const { place, notes } = options;
  try {
    await takeFrozen(context, options, method);
    return method;
  } catch (error) {
    place.signal.throwIfAborted();
    try {
      await removeScratch(place.scratch, place.signal);
      // btrfs refuses the snapshot of a subvolume that has a swap file. A freeze that ran out is not repeated.
      if (others.length === 0 || (error as Error).cause === undefined) throw error;
      await makeDirectory(place.scratch, place.signal);
      await firstThatPasses(others, place.signal);
    } catch {
      place.signal.throwIfAborted();
      notes.push(noSnapshot(error));
      return undefined;
    }
    return takeInstant(context, options, others);
  }
}
