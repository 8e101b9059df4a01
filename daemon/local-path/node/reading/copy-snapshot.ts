// Makes a point-in-time copy of a volume on a file system without snapshots. rsync copies the volume to a directory
// beside it while the pods run. The pods are frozen only for the last pass, which copies the latest changes.
import { join } from 'node:path';
import { isolatedFiles } from '../../../lib/isolated-files/isolated-files.ts';
import { checkRsync, Interrupted, rsyncExits, runCopyProgram, shell, succeeded } from '../copy/copy-program.ts';
import { requireOnDisk, whileSpaceLasts } from '../copy/free-space.ts';
import { listLive, listStopped } from '../copy/listing.ts';
import { commonOptions, confined, run, scopes } from '../copy/receiver.ts';
import { wrapped } from '../copy/sender.ts';
import * as scripts from '../copy/staged-copy.ts';
import { countLocalPath } from '../disk/measure.ts';
import type { JobContext } from '../jobs/job.ts';
import { freezeLimitSeconds } from './freezer.ts';
import { allEnded, reserveBytesAt, watchFreeSpace } from './point-in-time-copy.ts';
import { blocksLinks, mountPathOf, wrapperFor } from './private-mount.ts';
import { type Method, type SnapshotSource, snapshotIn } from './snapshots.ts';

/** rsync copies the files repeatedly while the pods run. Once such a live pass takes less than this, it is not repeated. */
const shortPassMs = 300;
const maxLivePasses = 6;
const maxInterruptions = 3;

/**
 * The disk space that is reserved for the initial copies now running on this node, so that two of them do not count on
 * the same free space.
 */
let promisedBytes = 0;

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

export function copySnapshot(context: JobContext, place: SnapshotSource): Method {
  const { directory, scratch, signal } = place;
  const copyLive = async (first: 'First' | 'Live', signal: AbortSignal): Promise<void> => {
    const full = new AbortController();
    const endWatch = watchFreeSpace(context, place, () => full.abort(new Error('its copy would have filled the disk')));
    await whileSpaceLasts({ ...context, signal: AbortSignal.any([signal, full.signal]) }, (signal) =>
      livePasses(context, place, first, signal),
    ).finally(endWatch);
  };
  return {
    freezes: 'pods',
    async check() {
      const mountPath = mountPathOf(context.operation.source);
      if (!(await blocksLinks(wrapperFor({ directory }, mountPath), mountPath, signal)))
        throw new Error('a copy needs nosymfollow, and so Linux 5.10');
      const usedBytes = await countLocalPath(directory, 'bytes', { signal, isLowPriority: true });
      promisedBytes += usedBytes;
      try {
        await requireOnDisk(context, promisedBytes + 2 * (await reserveBytesAt(place)));
        await isolatedFiles(scratch, { signal }).mkdir(snapshotIn(scratch), { mode: 0o700 });
        await copyLive('First', signal);
      } finally {
        promisedBytes -= usedBytes;
      }
    },
    catchUp: (signal) => copyLive('Live', signal),
    take: (signal) => pass(context, place, 'Last', signal),
    snapshot: { directory: snapshotIn(scratch) },
  };
}
