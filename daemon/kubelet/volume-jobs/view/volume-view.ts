// What a backup or a copy reads of a volume, and how consistent that is.
import { generationOf, missingMessage } from '../../../apimachinery/local-path.ts';
import { isolatedFiles } from '../../../lib/isolated-files/isolated-files.ts';
import { mountsBelow } from '../../mount-table.ts';
import { inspectVolume, whyMissing } from '../../volumes/local-path-identity.ts';
import type { JobContext } from '../job.ts';
import { blocksLinks, viewPathOf, type Wrap, wrapperFor } from './view-mount.ts';

export type Consistency = 'Instant' | 'Hooks' | 'Stopped' | 'Live';

/**
 * How to tell which files have changed since an earlier backup, without missing one:
 * - `Status`: by size, mtime, ctime and inode, as restic does by default;
 * - `Mtime`: by size and mtime alone (`--ignore-inode --ignore-ctime`), because the view is a copy with new inodes;
 * - `Content`: by reading all files (`--force`).
 */
export type Comparison = 'Status' | 'Mtime' | 'Content';

export interface VolumeView {
  /** Exists only for wrapped programs, so it cannot be their `cwd`. */
  readonly path: string;
  /** The command line that runs a program for which `path` shows the volume, read-only and with nosymfollow. */
  readonly wrap: Wrap;
  /** The result's consistency, unless a pod starts or a hook fails before `use` ends: then that is `Live`. */
  readonly expected: Consistency;
  /** `previous` is the ID of the backup that the new one builds on. */
  comparisonWith(previous: string): Promise<Comparison>;
  /** Names the backup that was made of this view, for the next `comparisonWith`. */
  recordAs(backup: string): void;
}

export interface ViewResult<T> {
  readonly value: T;
  readonly consistency: Consistency;
  /** Sentences for the operation's outcome, without a final full stop. */
  readonly notes: string[];
}

/** Lets `use` read the operation's source. With `steady: false` there is no hook, freeze or snapshot. */
export async function withVolumeView<T>(
  context: JobContext,
  _options: { readonly steady: boolean },
  use: (view: VolumeView) => Promise<T>,
): Promise<ViewResult<T>> {
  const { operation, volume, signal } = context;
  const { source } = operation;
  const generation = source.volume === volume.metadata.name ? generationOf(volume) : 0;
  const problem = whyMissing(await inspectVolume(source, signal), generation);
  if (problem !== undefined) throw new Error(missingMessage(source, problem));
  const files = isolatedFiles(source.path, { signal });
  const directory = await files.realpath(source.path);
  const path = viewPathOf(source);
  const wrap = wrapperFor(directory, path);
  const notes = (await mountsBelow(directory, files))
    .filter((point) => point !== directory)
    .map((point) => `what is mounted on ${point} is left out`);
  if (!(await blocksLinks(wrap, path, signal))) notes.push('this node cannot mount with nosymfollow');
  const value = await use({ path, wrap, expected: 'Live', comparisonWith: async () => 'Status', recordAs() {} });
  return { value, consistency: 'Live', notes };
}
