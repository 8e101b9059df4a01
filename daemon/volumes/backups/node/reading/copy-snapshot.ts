// Makes a point-in-time copy of a volume on a file system without snapshots. rsync copies the volume to a directory
// beside it while the pods run. The pods are frozen only for the last pass, which copies the latest changes.

import { dirname, join } from 'node:path';
import { isolatedFiles } from '../../../../lib/isolated-files/isolated-files.ts';
import { measureLocalPath } from '../../../directories/node/measure.ts';
import {
  checkRsync,
  Interrupted,
  rsyncExits,
  runCopyProgram,
  shell,
  succeeded,
} from '../../../operations/node/copy/copy-program.ts';
import { reserveIn } from '../../../operations/node/copy/free-space.ts';
import { listLive, listStopped } from '../../../operations/node/copy/listing.ts';
import { commonOptions, confined, run, scopes } from '../../../operations/node/copy/receiver.ts';
import { wrapped } from '../../../operations/node/copy/sender.ts';
import { requireRsync } from '../../../operations/node/copy/source-facts.ts';
import * as scripts from '../../../operations/node/copy/staged-copy.ts';
import type { JobContext } from '../../../operations/node/job.ts';
import { freezeLimitSeconds } from './freezer.ts';
import { outsideWriterNote } from './outside-writers.ts';
import { allEnded, type PointInTimeOptions } from './point-in-time-copy.ts';
import { blocksLinks, mountPathOf, wrapperFor } from './private-mount.ts';
import { type Method, type SnapshotSource, snapshotIn } from './snapshots.ts';

/** rsync copies the files repeatedly while the pods run. Once such a live pass takes less than this, it is not repeated. */
const shortPassMs = 300;
const maxLivePasses = 6;
const maxInterruptions = 3;

/** The listings of a pass take about this much disk space for each file. */
const listedBytesPerFile = 1024;
/** No disk compares more than this within a freeze, so a larger volume is not copied in vain. */
const maxComparedBytes = 4 * 2 ** 30;
const tooLargeToCompare = `its file system's timestamps do not show every write, and comparing all files would freeze its pods for more than ${freezeLimitSeconds} s`;

/**
 * Runs one rsync pass, and returns how long rsync ran. A `First` pass copies into an empty directory, so it compares no
 * checksums.
 */
async function pass(context: JobContext, place: SnapshotSource, kind: 'First' | 'Live' | 'Last', signal: AbortSignal) {
  const mountPath = mountPathOf(context.operation.source);
  const wrap = wrapperFor({ directory: place.directory }, mountPath);
  const copy = { path: snapshotIn(place.scratch), lists: join(place.scratch, 'lists'), signal };
  const listSource = async (): Promise<void> => {
    const list = shell(`exec 3>"$2/now/listed"\n${kind === 'Last' ? listStopped : listLive}`, mountPath, copy.lists);
    succeeded('cannot list the files', await runCopyProgram(wrapped(wrap, list), signal));
    await run(copy, `exec 3<"$2/now/listed"\n${scripts.storeListing}`);
  };
  await run(copy, scripts.begin);
  await allEnded([listSource(), run(copy, scripts.listStaged)]);
  const scope = await run(copy, scripts.plan, '');
  if (scope === 'none') return 0;
  const selection =
    scope === 'some'
      ? [...scopes.some, `--files-from=${join(copy.lists, 'now/names')}`]
      : scopes.all.filter((option) => kind !== 'First' || option !== '--checksum');
  const rsync = shell(confined, copy.path, ...commonOptions, '--whole-file', ...selection, `${mountPath}/`, './');
  const began = performance.now();
  checkRsync(await runCopyProgram(wrapped(wrap, rsync), signal), kind === 'Last' ? [] : [rsyncExits.vanished]);
  const transferMs = performance.now() - began;
  if (kind !== 'Last') await run(copy, scripts.record);
  return transferMs;
}

/**
 * Repeats rsync passes while the pods run, until a pass is short or the passes no longer get shorter. Rejects if the
 * latest pass took longer than the pods may be frozen, because the pass during the freeze would take about as long.
 */
async function livePasses(context: JobContext, place: SnapshotSource, first: 'First' | 'Live', signal: AbortSignal) {
  let [lastMs, passes, interruptions] = [Number.POSITIVE_INFINITY, 0, 0];
  for (let kind = first; passes < maxLivePasses; kind = 'Live') {
    // A file that shrinks while rsync reads it interrupts the pass.
    const ms = await pass(context, place, kind, signal).catch((error: unknown) => {
      if (!(error instanceof Interrupted) || ++interruptions > maxInterruptions) throw error;
    });
    if (ms === undefined) continue;
    const isDone = ms < shortPassMs || ms > lastMs * 0.8;
    [lastMs, passes] = [ms, passes + 1];
    if (isDone) break;
  }
  if (lastMs > freezeLimitSeconds * 1000)
    throw new Error(
      `copying the files that keep changing takes ${Math.round(lastMs / 1000)} s, and its pods are frozen for ${freezeLimitSeconds} s at most`,
    );
}

/** Makes the copy equal to the volume by the files' checksums. Returns whether any file or its content differed. */
async function compareAll(context: JobContext, place: SnapshotSource, tolerated: number[], signal: AbortSignal) {
  const mountPath = mountPathOf(context.operation.source);
  const wrap = wrapperFor({ directory: place.directory }, mountPath);
  // Without --inplace, a file whose hard links the volume has parted is not written through its other name.
  const options = [...commonOptions.filter((option) => option !== '--inplace'), ...scopes.all, '--delete'];
  // This format prints a line for each file that is copied or deleted.
  const rsync = shell(confined, snapshotIn(place.scratch), ...options, '--out-format=%i', `${mountPath}/`, './');
  const exit = await runCopyProgram(wrapped(wrap, rsync), signal);
  checkRsync(exit, tolerated);
  return /^[>*]/m.test(exit.stdout);
}

/** Tries the comparison while the pods run, so that they are not frozen in vain. The freeze has to hold two. */
async function rehearseComparison(context: JobContext, place: SnapshotSource, signal: AbortSignal): Promise<void> {
  const timeout = AbortSignal.timeout((freezeLimitSeconds * 1000) / 2);
  try {
    await compareAll(context, place, [rsyncExits.vanished, rsyncExits.partial], AbortSignal.any([signal, timeout]));
  } catch (error) {
    throw timeout.aborted ? new Error(tooLargeToCompare) : error;
  }
}

/** The last pass where timestamps cannot be trusted. A second comparison shows writers that are not frozen. */
async function takeByChecksums(context: JobContext, place: SnapshotSource, signal: AbortSignal): Promise<void> {
  await compareAll(context, place, [], signal);
  if (await compareAll(context, place, [], signal)) throw new Error(outsideWriterNote);
}

export function copySnapshot(context: JobContext, { place, guard, timestamps }: PointInTimeOptions): Method {
  const { directory, scratch } = place;
  const needsChecksums = timestamps !== 'exact';
  const makeCopy = async (signal: AbortSignal): Promise<void> => {
    requireRsync();
    const mountPath = mountPathOf(context.operation.source);
    if (!(await blocksLinks(wrapperFor({ directory }, mountPath), mountPath, signal)))
      throw new Error('a copy needs nosymfollow, and so Linux 5.10');
    const { usedBytes, inodesUsed } = await measureLocalPath(directory, { signal, isLowPriority: true });
    if (needsChecksums && usedBytes > maxComparedBytes) throw new Error(tooLargeToCompare);

    const reserve = await reserveIn({ ...context, signal }, dirname(scratch), 'temporary');
    await reserve.book({ bytes: usedBytes + inodesUsed * listedBytesPerFile, inodes: inodesUsed }, async () => {
      await isolatedFiles(scratch, { signal }).mkdir(snapshotIn(scratch), { mode: 0o700 });
      await livePasses(context, place, 'First', signal);
    });
    if (needsChecksums) await rehearseComparison(context, place, signal);
  };
  return {
    freezes: 'pods',
    check: () => guard.use(place.signal, makeCopy),
    catchUp: (signal) => guard.use(signal, (signal) => livePasses(context, place, 'Live', signal)),
    take: (signal) => (needsChecksums ? takeByChecksums(context, place, signal) : pass(context, place, 'Last', signal)),
    snapshot: { directory: snapshotIn(scratch) },
  };
}
