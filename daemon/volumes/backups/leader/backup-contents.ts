// Warns of a backup that succeeded but lacks the application's data: the files are not in the volume, or the volume
// was suddenly emptied.
import type { PersistentVolumeClaim } from '../../../apimachinery/types/core-v1.ts';
import type { BackupResult, FileCount, MissedPath } from '../restic/job-messages.ts';

/** On a claim: paths, separated by commas, whose files need no backup. */
const acceptMissedAnnotation = 'balsa.io/backup-accept-missed';
/** On a claim: the ID of the last full backup, to confirm that the volume was emptied on purpose after it. */
const acceptEmptiedAnnotation = 'balsa.io/backup-accept-emptied';

export interface CountedBackup extends FileCount {
  readonly id: string;
  readonly operation: string;
  readonly finishedAt: string;
  /** It was taken together with the other claims of its pods. */
  readonly isInGroup?: boolean;
}

/** A part of a volume's backup record. */
export interface BackupContents {
  readonly latest?: CountedBackup | undefined;
  /** The last backup before the volume was emptied. Pruning keeps it. */
  readonly lastFull?: CountedBackup | undefined;
  readonly missed?: readonly MissedPath[] | undefined;
  /** A restore that has begun. If it succeeds, the next backup is compared with `baseline`, and `lastFull` is dropped. */
  readonly restore?: { readonly operation: string; readonly baseline?: CountedBackup | undefined } | undefined;
}

export interface ContentWarning {
  /** The reason of the claim's event. */
  readonly reason: 'VolumeEmptied' | 'BackupMissesFiles';
  readonly message: string;
}

/** Below these sizes, a volume often shrinks to a tenth in normal use. */
const notable = { bytes: 2 ** 20, files: 10 };
const emptiedShare = 0.1;
const refilledShare = 0.9;
const maxMissedPaths = 3;
const maxAcceptedPaths = 50;
const maxPathLength = 120;

const causes: Readonly<Record<MissedPath['cause'], string>> = {
  image:
    'a VOLUME of the image, whose files are lost with the container: copy them out, then mount a claim at exactly that path',
  pod: 'another volume of the pod is mounted there',
  node: 'the node has a file system mounted there',
};

function isEmptied(before: FileCount, after: FileCount): boolean {
  const hasLost = (unit: keyof FileCount): boolean =>
    before[unit] > 0 &&
    (after[unit] === 0 || (before[unit] >= notable[unit] && after[unit] < before[unit] * emptiedShare));
  // A compaction leaves few files too, but most of the bytes.
  return hasLost('bytes') || (hasLost('files') && after.bytes <= before.bytes / 2);
}

const isRefilled = (full: FileCount, now: FileCount): boolean =>
  now.bytes >= full.bytes * refilledShare && now.files >= full.files * refilledShare;

const acceptedPathsOf = ({ metadata }: PersistentVolumeClaim): string[] =>
  (metadata.annotations?.[acceptMissedAnnotation] ?? '').split(',', maxAcceptedPaths).map(plainPath).filter(Boolean);

/** An image's author chooses the path, and it is shown in a command to copy. */
const plainPath = (path: string): string =>
  path
    .trim()
    .replace(/[^\w./@+-]/g, '_')
    .slice(0, maxPathLength);

/** Leaves out what the claim's annotations accept. */
function unaccepted({ lastFull, missed = [] }: BackupContents, claim: PersistentVolumeClaim) {
  const paths = acceptedPathsOf(claim);
  return {
    lastFull: lastFull?.id === claim.metadata.annotations?.[acceptEmptiedAnnotation] ? undefined : lastFull,
    missed: missed.filter(({ path }) => !paths.includes(path)),
  };
}

/** The node's report goes into an annotation, so only its expected form is kept. */
function reportedPaths(missed: unknown): MissedPath[] | undefined {
  if (!Array.isArray(missed)) return undefined;
  const known = missed.filter((each) => Object.hasOwn(causes, each?.cause));
  const byPath = new Map(known.map(({ path, cause }) => [plainPath(String(path)), cause]));
  return [...byPath].map(([path, cause]) => ({ path, cause }));
}

/** Whether stopping the claim's pods would delete files of which the claim does not say that they need no backup. */
export const hasFilesInImageVolume = (reported: unknown, claim: PersistentVolumeClaim): boolean =>
  unaccepted({ missed: reportedPaths(reported) }, claim).missed.some(({ cause }) => cause === 'image');

export function afterBackup(
  before: BackupContents,
  result: BackupResult,
  backup: Pick<CountedBackup, 'operation' | 'finishedAt' | 'isInGroup'>,
  claim: PersistentVolumeClaim,
): BackupContents {
  const open = unaccepted({ ...before, missed: reportedPaths(result.missed) ?? before.missed }, claim);
  const missed = open.missed.slice(0, maxMissedPaths);
  if (!result.count) return { lastFull: open.lastFull, missed };

  const { files, bytes } = result.count;
  const latest = { id: result.id, ...backup, files: Number(files) || 0, bytes: Number(bytes) || 0 };
  if (open.lastFull !== undefined)
    return { latest, lastFull: isRefilled(open.lastFull, latest) ? undefined : open.lastFull, missed };
  return { latest, lastFull: before.latest && isEmptied(before.latest, latest) ? before.latest : undefined, missed };
}

/** A restore may shrink the volume on purpose. It ends a warning only if its backup is from before the volume was emptied. */
export function beforeRestore(
  contents: BackupContents,
  operation: string,
  backup: { readonly operation?: string | undefined; readonly time: Date },
): BackupContents {
  const { latest, lastFull } = contents;
  const baseline = [latest, lastFull].find((counted) => counted?.operation === backup.operation);
  const isFull = lastFull === undefined || lastFull === baseline || backup.time < new Date(lastFull.finishedAt);
  return isFull ? { ...contents, restore: { operation, baseline } } : contents;
}

export function contentWarnings(contents: BackupContents, claim: PersistentVolumeClaim): ContentWarning[] {
  const { lastFull, missed } = unaccepted(contents, claim);
  const target = `${claim.metadata.name} -n ${claim.metadata.namespace}`;
  const annotate = `kubectl annotate --overwrite pvc ${target}`;
  const warnings: ContentWarning[] = [];

  if (lastFull !== undefined) {
    const { id, finishedAt, isInGroup } = lastFull;
    const sentences = [
      `the volume was emptied: all or most of its data is gone since backup ${id} of ${finishedAt}, which is kept`,
      `To go back to it: balsactl volume restore ${target} --backup ${id}${isInGroup ? ' --group' : ''}`,
      `If it was emptied on purpose: ${annotate} ${acceptEmptiedAnnotation}=${id}`,
    ];
    warnings.push({ reason: 'VolumeEmptied', message: sentences.join('. ') });
  }

  if (missed.length > 0) {
    const places = missed.map(({ path, cause }) => `${path} (${causes[cause]})`).join(' and ');
    const paths = [...acceptedPathsOf(claim), ...missed.map(({ path }) => path)].join(',');
    const message = `the backup lacks the files in ${places}. If they need no backup: ${annotate} ${acceptMissedAnnotation}=${paths}`;
    warnings.push({ reason: 'BackupMissesFiles', message });
  }
  return warnings;
}
