// Balsa's backups are restic snapshots with tags of the form `name=value`.

import type { Repository } from '../../../config/backup-config.ts';
import { newestFirst } from './backup-order.ts';
import { causeOf, isHarmlessToListing, unreadableSnapshotIn } from './errors.ts';
import { type ResticOptions, runRestic } from './run-restic.ts';

/** Each fact's tag. Backups outlive releases, so a name never changes. */
const tagNames = {
  /** `volume`, or `cluster` for a snapshot of the store. */
  kind: 'balsa',
  /** The UID of the namespace kube-system, which a restore of the cluster keeps. */
  cluster: 'cluster',
  /** Changes with each restore of the cluster. */
  incarnation: 'incarnation',
  /** Higher than that of each earlier backup of the volume, and ordered with the cluster's snapshots. It orders backups whatever the clocks say. */
  sequence: 'sequence',
  /** The sequence number of the incarnation's first backup, which may have been pruned. */
  firstSequence: 'first-sequence',
  /** The line of descent that a reverted or cloned disk has begun. Absent in the first line. */
  line: 'line',
  /** The operation of the previous backup in the line, or `none`. */
  follows: 'follows',
  /** The volume's generation, or 1 for the store. Absent if the disk does not remember the backup. */
  generation: 'generation',
  namespace: 'namespace',
  namespaceUid: 'namespace-uid',
  claim: 'claim',
  claimUid: 'claim-uid',
  volume: 'volume',
  node: 'node',
  /** `Instant`, `Hooks`, `Stopped` or `Live`. */
  consistency: 'consistency',
  /** `true` if the claim has asked for `Live` backups. */
  acceptsLive: 'accepts-live',
  /** `schedule` or `user`. */
  orderedBy: 'ordered-by',
  /** The ID of the volume's operation, or a random one for a snapshot. */
  operation: 'operation',
  /** How many volumes the operation backed up at one moment, if several. */
  group: 'group',
  /** The volume's capacity, as a quantity. */
  size: 'size',
  storageClass: 'class',
  /** Joined by `+`. */
  accessModes: 'modes',
  /** The claim's labels and annotations: see `encodeClaimMetadata`. */
  claimMetadata: 'claim-metadata',
  /** The space that the files took on the disk. */
  usedBytes: 'used-bytes',
  /**
   * Only on the main repository's entry for an agent's backup: the folder of the volume's repository, and the ID and
   * the path of the snapshot there.
   */
  storedIn: 'stored-in',
  storedAs: 'stored-as',
  storedPath: 'stored-path',
} as const;

/**
 * The kind of an entry: a snapshot of the main repository that stands for a backup in a volume's repository. It is listed as a
 * `volume`.
 */
export const entryKind = 'volume-entry';

export type BackupFacts = { readonly [fact in keyof typeof tagNames]?: string | undefined } & {
  readonly kind?: 'volume' | 'cluster' | typeof entryKind;
};

export interface Backup extends BackupFacts {
  /** The snapshot's whole ID. */
  readonly id: string;
  /** When restic began, by its node's clock. */
  readonly time: Date;
  /** The path of the files in the snapshot. */
  readonly path: string;
}

/** `VolumeOperation.orderedBy` of a scheduled backup. */
export const scheduleUser = 'system:balsa-backup-schedule';

export const shortId = ({ id }: Pick<Backup, 'id'>): string => id.slice(0, 8);

/** The flags with which `balsactl volume restore` takes this backup, and the others of its group. */
export const flagsToRestore = (backup: Backup): string =>
  `--backup ${shortId(backup)}${backup.group === undefined ? '' : ' --group'}`;

/** `id` is the whole ID, or at least its first 8 digits. */
export const hasId = (backup: Backup, id: string): boolean => id.length >= 8 && backup.id.startsWith(id);

const tagEntries = Object.entries(tagNames) as [keyof BackupFacts, string][];

/** restic splits tags at commas, so it must find none in a value. */
const tagsOf = (facts: BackupFacts): string[] =>
  tagEntries.flatMap(([fact, name]) => {
    const value = facts[fact];
    return value === undefined ? [] : [`${name}=${value.replace(/[,"\s]/g, encodeURIComponent)}`];
  });

/** For `backup`, the flag that records the facts; for other commands, the one that selects the snapshots that have them all. */
export const tagFlags = (facts: BackupFacts): string[] =>
  tagsOf(facts).length === 0 ? [] : ['--tag', tagsOf(facts).join(',')];

interface Snapshot {
  readonly id: string;
  readonly time: string;
  readonly paths?: readonly string[];
  readonly tags?: readonly string[];
}

function backupOf({ id, time, paths = [], tags = [] }: Snapshot): Backup {
  const facts = tagEntries.flatMap(([fact, name]) => {
    const tag = tags.find((tag) => tag.startsWith(`${name}=`));
    return tag === undefined ? [] : [[fact, tag.slice(name.length + 1)]];
  });
  const backup: Backup = { ...Object.fromEntries(facts), id, time: new Date(time), path: paths[0] ?? '' };
  return backup.kind === entryKind ? { ...backup, kind: 'volume', path: backup.storedPath ?? '' } : backup;
}

const isBackup = ({ kind }: Backup): boolean => kind === 'volume' || kind === 'cluster';

/** `restic tag` can change any tag. A snapshot with neither of Balsa's main tags is the user's own. */
function hasMalformedTags(backup: Backup): boolean {
  const { kind, cluster, incarnation, namespace, claim, volume, sequence, firstSequence, group } = backup;
  if (!isBackup(backup)) return kind !== undefined || incarnation !== undefined;

  const required = kind === 'volume' ? [cluster, namespace, claim, volume] : [cluster];
  return required.some((tag) => !tag) || [sequence, firstSequence, group].some((tag = '1') => !/^\d{1,15}$/.test(tag));
}

/** An agent can put any number of damaged records into its volume's repository. */
const maxProblemsKept = 10;

export const describeUnreadable = (ids: readonly string[]): string =>
  `restic cannot read backup ${ids.join(', ')}, which may be the latest. In the repository, replace ${ids.map((id) => `snapshots/${id}*`).join(' ')} with a good copy, or move it out to give it up`;

export interface Listing {
  readonly backups: Backup[];
  /** The short IDs of the first snapshots whose records are damaged. Nothing tells whose they are. */
  readonly unreadable: readonly string[];
  /** Why `backups` may be incomplete or out of order. */
  readonly warnings: readonly string[];
}

/** For a caller that neither shows backups to the user nor chooses one to restore or remove. Others use `readListing`. */
export const listBackups = async (...args: Parameters<typeof readListing>): Promise<Backup[]> =>
  (await readListing(...args)).backups;

/** Lists Balsa's backups that have all the facts of `filter`, or of one of several filters, newest first. */
export async function readListing(
  repository: Repository,
  filter: BackupFacts | BackupFacts[] = {},
  { takesLock, ...options }: Omit<ResticOptions, 'onLine'> & { readonly takesLock?: boolean } = {},
): Promise<Listing> {
  const filters = [filter]
    .flat()
    .flatMap((one): BackupFacts[] => (one.kind === 'volume' ? [one, { ...one, kind: entryKind }] : [one]));
  const args = ['snapshots', '--json', ...(takesLock ? [] : ['--no-lock']), ...filters.flatMap(tagFlags)];
  let json = '[]';
  const unreadable: string[] = [];
  const otherLines: string[] = [];
  const onLine = (line: string, stream: string): void => {
    if (stream === 'stdout' && /^\[[{\]]/.test(line)) json = line;
    if (stream === 'stdout' || isHarmlessToListing(line)) return;

    const id = unreadableSnapshotIn(line);
    const problems = id === undefined ? otherLines : unreadable;
    if (problems.length < maxProblemsKept) problems.push(id ?? line);
  };
  await runRestic(repository, args, { ...options, onLine });

  const all = (JSON.parse(json) as Snapshot[]).map(backupOf);
  const malformed = all.filter(hasMalformedTags).slice(0, maxProblemsKept).map(shortId).join(' ');
  const otherWarning = causeOf(otherLines, repository);
  const warnings = [
    unreadable.length > 0 && describeUnreadable(unreadable),
    malformed && `backups with malformed tags may be left out or misplaced: see restic snapshots ${malformed}`,
    otherWarning && `restic snapshots warns: ${otherWarning}`,
  ];
  return {
    backups: newestFirst(all.filter(isBackup), Date.now()),
    unreadable,
    warnings: warnings.flatMap((text) => text || []),
  };
}
