// Gives a backup or a copy a view of a volume that is in use, and tells how consistent its files
// are. Programs read the volume read-only and with `nosymfollow`, in a mount namespace that ends
// with them.
//
// For a point-in-time copy, the pods' cgroups or a file-backed volume's file system are frozen
// while one of these is made:
// - a btrfs snapshot, or a `cp --reflink`;
// - for a file-backed volume on a disk without reflinks, a clone inside the volume's own XFS;
// - otherwise the last of several rsync passes to a directory beside the volume. A local rsync
//   writes whole files, which is faster than its comparison of blocks.
//
// A shell does the freezing, and thaws when its input closes or its time is up. Each of these
// actions is recorded beforehand, so that the next kubelet can undo it.

import { randomBytes } from 'node:crypto';
import { mountsBelow } from '../../../../host/mount-table.ts';
import { isolatedFiles } from '../../../../lib/isolated-files/isolated-files.ts';
import { inspectVolume, whyMissing } from '../../../directories/node/identity.ts';
import { generationOf, missingMessage } from '../../../directories/rules/volume.ts';
import { timestampsAt } from '../../../operations/node/copy/timestamps.ts';
import type { JobContext } from '../../../operations/node/job.ts';
import { consistencyAnnotation } from '../../rules/backup-consistency.ts';
import { withHooks } from './backup-hooks.ts';
import { type Comparison, comparisonWith, mappedInodes, rememberBackup } from './changes.ts';
import { cloneInImage } from './clone-in-image.ts';
import { copySnapshot } from './copy-snapshot.ts';
import { type GroupSeat, NotTogether } from './group-copy.ts';
import { hookOf } from './hook-annotations.ts';
import { cleanUp, releasePods } from './leftovers.ts';
import { hasChangedSince, outsideWriterNote } from './outside-writers.ts';
import {
  noSnapshot,
  type PointInTimeOptions,
  preparePointInTimeCopy,
  takePointInTimeCopy,
} from './point-in-time-copy.ts';
import { blocksLinks, type MountSource, mountPathOf, runBriefly, type Wrap, wrapperFor } from './private-mount.ts';
import { diskIsFull, ScratchGuard } from './scratch-guard.ts';
import { hasOwnFileSystem, type Method, methodsFor, placeOf } from './snapshots.ts';
import { UndoRecord } from './undo-record.ts';
import { usersOf, type VolumeUser } from './volume-users.ts';

export type { Comparison };
export type Consistency = 'Instant' | 'Hooks' | 'Stopped' | 'Live';

export interface ReadOnlyMount {
  /**
   * The mount's path. It exists only in the mount namespace of a program that is run through `wrap`, so it cannot be
   * passed as that program's `cwd`.
   */
  readonly path: string;
  /** The command line that runs a program for which `path` shows the volume, read-only and with nosymfollow. */
  readonly wrap: Wrap;
  /** The job's signal, which is also aborted when a snapshot fills the disk. `use` is then called again, with the live volume. */
  readonly signal: AbortSignal;
  /**
   * The consistency that the result is expected to have. If the live files are read, and a container starts or ends
   * before `use` has finished, the result is `Live` instead.
   */
  readonly expected: Consistency;
  /** Returns how restic must compare files to find all changes since the backup with the ID `previous`. */
  comparisonWith(previous: string): Promise<Comparison>;
  /** Names the backup that was made from this mount, for the next `comparisonWith`. */
  recordAs(backup: string): void;
}

export interface ReadResult<T> {
  readonly value: T;
  readonly consistency: Consistency;
  /** Sentences for the operation's outcome, without a final full stop. */
  readonly notes: string[];
}

type Use<T> = (mount: ReadOnlyMount) => Promise<T>;
type Reading<T> = Omit<ReadResult<T>, 'notes'>;
type Options = PointInTimeOptions & Pick<ReadOptions, 'acceptsLive'>;

const unquietHookNote = 'its files changed after the pre hook, so the hook does not stop the writes';

/** A `Live` backup is better than none, and says what it is. But a pod would start on a torn clone as if it were whole. */
function refuseTornClone({ operation }: JobContext, { notes, acceptsLive }: Options): void {
  if (operation.type !== 'Clone' || acceptsLive) return;
  const reason = notes.join('; ') || 'a pod has started or ended meanwhile';
  throw new Error(
    `the files of the claim to clone cannot be copied at one moment: ${reason}. Stop its pods, or annotate it with ${consistencyAnnotation}=Live to accept files of different times`,
  );
}

/**
 * Refuses a clone if pods write to the volume and symbolic links cannot be blocked, because any user can read a clone.
 * A backup still goes ahead.
 */
function refuseClone({ operation }: JobContext): void {
  if (operation.type === 'Clone')
    throw new Error('this node has no nosymfollow, which needs Linux 5.10: stop the pods of the volume to clone it');
}

/**
 * Calls `use` with a read-only mount of `source`. Returns the result of `use`, and the backup ID that `use` has passed
 * to `recordAs`.
 */
async function show<T>(
  context: JobContext,
  { notes, timestamps }: PointInTimeOptions,
  { source, fileList, expected }: { source: MountSource; fileList?: string | undefined; expected: Consistency },
  use: Use<T>,
): Promise<{ value: T; backup: string | undefined; followsLinks: boolean }> {
  const { operation, signal } = context;
  const path = mountPathOf(operation.source);
  const wrap = wrapperFor(source, path);
  const followsLinks = !(await blocksLinks(wrap, path, signal));
  if (followsLinks && (expected === 'Live' || expected === 'Hooks')) {
    refuseClone(context);
    notes.push('this node has no nosymfollow, so a link that a pod made meanwhile may have been followed');
  }
  // A live backup promises no moment, so a write that shows late may wait for the next backup.
  const showsChanges = timestamps === 'exact' || (timestamps === 'delayed' && expected === 'Live');
  let backup: string | undefined;
  const value = await use({
    path,
    wrap,
    signal,
    expected,
    comparisonWith: async (previous) =>
      showsChanges ? comparisonWith(context, { path, wrap, fileList }, previous) : 'Content',
    recordAs(name) {
      backup = name;
    },
  });
  return { value, backup, followsLinks };
}

async function readSnapshot<T>(context: JobContext, options: PointInTimeOptions, method: Method, use: Use<T>) {
  return options.guard.use(context.signal, async (signal) => {
    const { snapshot: source, fileList } = method;
    const { value, backup } = await show(
      { ...context, signal },
      options,
      { source, fileList, expected: 'Instant' },
      use,
    );
    if (backup !== undefined) await rememberBackup(context, { backup }, fileList);
    return { value, consistency: 'Instant' } as const;
  });
}

const containerIds = (users: readonly VolumeUser[]): string =>
  String(users.flatMap(({ containers }) => containers.map(({ id }) => id)).sort());

const hasWriter = (users: readonly VolumeUser[]): boolean => users.some(({ mayWrite }) => mayWrite);

async function readInPlace<T>(
  context: JobContext,
  options: Options,
  { users, isQuiesced, steady }: { users: readonly VolumeUser[]; isQuiesced: boolean; steady: boolean },
  use: Use<T>,
): Promise<Reading<T>> {
  const { place, watch, timestamps, notes } = options;
  const { directory, signal } = place;
  const fromMs = Date.now();
  const mappedBefore = steady ? await mappedInodes(context, users) : [];
  // A write to a memory-mapped page that is already dirty changes no timestamp. The sync makes the pages clean, so that
  // the next write shows in the file's timestamps.
  if (mappedBefore.length > 0) await runBriefly(['sync', '-f', directory], { signal, timeoutMs: 3_600_000 });
  const quiet = hasWriter(users) ? 'Hooks' : 'Stopped';
  const expected = (!hasWriter(users) || isQuiesced) && !watch.hasSeenStart ? quiet : 'Live';
  if (steady && expected === 'Live') refuseTornClone(context, options);

  const { value, backup, followsLinks } = await show(context, options, { source: { directory }, expected }, use);
  const after = await usersOf(context, context.operation.source);
  if (backup !== undefined) {
    const inodes = [...new Set([...mappedBefore, ...(await mappedInodes(context, after))])];
    const mapped = inodes.length > 0 ? { inodes, fromMs, untilMs: Date.now() } : undefined;
    await rememberBackup(context, { backup, mapped });
  }
  const hasHeld = !watch.hasSeenStart && containerIds(after) === containerIds(users);
  if (followsLinks && !hasHeld) refuseClone(context);

  // A hook may only write a dump, and let the database write on. So neither it nor the absence of pods is taken on trust.
  const checksWriters = steady && hasHeld && expected !== 'Live' && timestamps !== 'delayed';
  const hasChanged = checksWriters && (await hasChangedSince(directory, fromMs, signal));
  if (hasChanged) notes.push(expected === 'Hooks' ? unquietHookNote : outsideWriterNote);
  const consistency = hasHeld && !hasChanged ? expected : 'Live';
  if (steady && consistency === 'Live') refuseTornClone(context, options);
  return { value, consistency };
}

async function readSteadily<T>(context: JobContext, options: Options, methods: Method[], use: Use<T>) {
  const { place, record, notes } = options;
  const { directory } = place;
  const users = await usersOf(context, context.operation.source);
  const allowsFsfreeze = methods.length === 0 && (await hasOwnFileSystem(place, context.dataDir));
  const taken = await withHooks(context, { users, record, notes, directory, allowsFsfreeze }, async (isQuiesced) => {
    const method = await takePointInTimeCopy(context, options, methods);
    return method ?? readInPlace(context, options, { users, isQuiesced, steady: true }, use);
  });
  return 'value' in taken ? taken : readSnapshot(context, options, taken, use);
}

/**
 * Returns the snapshot methods that may work, the best first. The last resort is a temporary copy by rsync. A volume
 * outside a group does not use it if it has its own file system and a privileged pre hook, because the hook may freeze
 * that file system.
 */
async function methodsOf(context: JobContext, options: PointInTimeOptions, users: VolumeUser[], wanted: ReadOptions) {
  const { place } = options;
  const mayFsfreeze = users.some(({ pod }) => hookOf(pod, 'pre')?.isPrivileged);
  const isCopied =
    ['Backup', 'Clone'].includes(context.operation.type) &&
    hasWriter(users) &&
    !wanted.acceptsLive &&
    !(mayFsfreeze && wanted.seat === undefined && (await hasOwnFileSystem(place, context.dataDir)));
  return [
    ...(await methodsFor(place)),
    ...(isCopied ? [...cloneInImage(context, options), copySnapshot(context, options)] : []),
  ];
}

/**
 * Reads a volume of a group by itself, after the group's joint snapshot has failed. The result counts as `Live`,
 * because it may not match the backups of the pods' other claims.
 */
async function readApart<T>(context: JobContext, options: Options, methods: Method[], use: Use<T>) {
  const { value } = await readSteadily(context, options, methods, (mount) => use({ ...mount, expected: 'Live' }));
  return { value, consistency: 'Live' } as const;
}

async function readPrepared<T>(context: JobContext, options: Options, wanted: ReadOptions, use: Use<T>) {
  const { seat } = wanted;
  const users = await usersOf(context, context.operation.source);
  const methods = await preparePointInTimeCopy(options, await methodsOf(context, options, users, wanted));
  if (seat === undefined) return readSteadily(context, options, methods, use);
  const [method] = methods;
  if (method === undefined && hasWriter(users)) seat.leave();
  try {
    await seat.takeTogether(method && { context, options, method });
  } catch (error) {
    context.signal.throwIfAborted();
    if (!(error instanceof NotTogether)) throw error;
    options.notes.push(`it was not taken at the same moment as the other claims of its pods: ${error.message}`);
    if (!error.wasTried || method === undefined) return readApart(context, options, methods, use);
    await options.guard.remove();
    return readApart(context, options, [], use);
  }
  return method === undefined ? readSteadily(context, options, [], use) : readSnapshot(context, options, method, use);
}

async function read<T>(context: JobContext, options: Options, wanted: ReadOptions, use: Use<T>) {
  try {
    return await readPrepared(context, options, wanted, use);
  } catch (error) {
    if (error !== diskIsFull) throw error;
    options.notes.push(noSnapshot(error));
    await options.guard.remove();
    return (wanted.seat === undefined ? readSteadily : readApart)(context, options, [], use);
  }
}

export interface ReadOptions {
  /** If false, the volume is read without hooks, freeze or snapshot. */
  readonly steady: boolean;
  /** If true, and the file system has no snapshots, the live files are read instead of a temporary copy. */
  readonly acceptsLive?: boolean | undefined;
  /** Is told for how long a snapshot has frozen the pods. */
  readonly onThaw?: (frozenMs: number) => void;
  /** Set if the volume is backed up together with the other claims of its pods. */
  readonly seat?: GroupSeat | undefined;
}

/** Calls `use` with a read-only mount of the operation's source volume, or of a point-in-time copy of it. */
export async function withReadOnlyMount<T>(
  context: JobContext,
  wanted: ReadOptions,
  use: Use<T>,
): Promise<ReadResult<T>> {
  const { steady } = wanted;
  const { kubelet, operation, volume, dataDir, signal } = context;
  const { source } = operation;
  const generation = source.volume === volume.metadata.name ? generationOf(volume) : 0;
  const problem = whyMissing(await inspectVolume(source, signal), generation);
  if (problem !== undefined) throw new Error(missingMessage(source, problem));
  // If an earlier attempt was interrupted, its pending post hooks must run before the pre hooks of this attempt.
  if (steady) await releasePods(context);
  const name = `${source.volume}.${randomBytes(4).toString('hex')}`;
  const place = await placeOf(source.path, name, signal);
  const notes = (await mountsBelow(place.directory, isolatedFiles(source.path, { signal })))
    .filter((point) => point !== place.directory)
    .map((point) => `what is mounted on ${point} is left out`);
  const timestamps = await timestampsAt(place.directory, isolatedFiles(source.path, { signal }));
  const guard = new ScratchGuard(context, place.scratch);
  const record = UndoRecord.open(dataDir, name);
  const watch = kubelet.freezes.watch(source.path);
  const options = {
    place,
    timestamps,
    guard,
    record,
    watch,
    notes,
    onThaw: wanted.onThaw,
    acceptsLive: wanted.acceptsLive,
  };
  try {
    const reading = steady
      ? await read(context, options, wanted, use)
      : await readInPlace(context, options, { users: await usersOf(context, source), isQuiesced: false, steady }, use);
    return { ...reading, notes: [...new Set(notes)] };
  } finally {
    guard.stop();
    watch.end();
    await cleanUp(context, record);
  }
}
